// The vCPUs and the memory of a simulated guest. Its network cards change only at a start, and its disks have no limits.

import { HoldfastError } from '../../../model/errors.ts';
import { canGrow } from '../../../model/vm/machine-settings.ts';
import type { GuestLaunch } from '../../../ports/guests.ts';
import type { GuestDevices } from '../../../ports/hypervisor/guest-devices.ts';
import type { Process } from '../process.ts';

export class VirtualDevices {
  cpus: number;
  memoryBytes: number;
  readonly #launch: GuestLaunch;

  constructor(launch: GuestLaunch) {
    this.#launch = launch;
    this.cpus = launch.cpus;
    this.memoryBytes = launch.memoryBytes;
  }

  /** Undefined if the guest cannot grow. */
  port(daemon: Process): GuestDevices | undefined {
    const { settings, nics = [] } = this.#launch;
    if (!canGrow(settings)) return undefined;
    return {
      setDiskLimits: async () => true,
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
