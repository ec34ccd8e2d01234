// The vCPUs, the memory and the port rules of a simulated guest. Its network cards change only at a start, and the
// limits of its disks slow nothing down.

import type { DiskLimits } from '../../../model/disk-limits.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { canGrow } from '../../../model/vm/machine-settings.ts';
import { isBridged } from '../../../model/vm/nic.ts';
import type { PortRulesByCard } from '../../../model/vm/port-rules.ts';
import type { GuestLaunch } from '../../../ports/guests.ts';
import type { GuestDevices } from '../../../ports/hypervisor/guest-devices.ts';
import type { Process } from '../process.ts';
import type { PassedDevices } from './passed-devices.ts';

export class VirtualDevices {
  cpus: number;
  memoryBytes: number;
  portRules: PortRulesByCard;
  diskLimits: Readonly<Record<string, DiskLimits>>;
  readonly #launch: GuestLaunch;
  readonly #passed: PassedDevices;

  constructor(launch: GuestLaunch, passed: PassedDevices) {
    this.#passed = passed;
    this.#launch = launch;
    this.cpus = launch.cpus;
    this.memoryBytes = launch.memoryBytes;
    this.portRules = launch.portRules ?? {};
    this.diskLimits = launch.diskLimits ?? {};
  }

  hasCard(name: string): boolean {
    return this.#launch.nics?.some((nic) => nic.name === name) ?? false;
  }

  /** Undefined if the guest can get neither a larger size, nor rules, nor USB devices. */
  port(daemon: Process): GuestDevices | undefined {
    const { settings, nics = [] } = this.#launch;
    if (!canGrow(settings) && !nics.some(isBridged) && !this.#passed.mayGetUsb) return undefined;
    return {
      setDiskLimits: async (limits) => {
        if (daemon.isAlive) this.diskLimits = limits;
        return true;
      },
      setPortRules: async (rules) => {
        if (daemon.isAlive) this.portRules = { ...this.portRules, ...rules };
      },
      setUsb: async (usb) => (daemon.isAlive ? this.#passed.setUsb(usb, daemon) : []),
      nics: async () => nics,
      addNic: () => Promise.reject(new HoldfastError('guest-failed', 'the guest is simulated')),
      removeNic: async () => {},
      size: async () => ({ cpus: this.cpus, memoryBytes: this.memoryBytes }),
      grow: async ({ cpus, memoryBytes }) => {
        if (!daemon.isAlive) return;
        this.cpus = Math.max(this.cpus, cpus);
        this.memoryBytes = Math.max(this.memoryBytes, memoryBytes);
      },
    };
  }
}
