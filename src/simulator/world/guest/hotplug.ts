// The disks that a simulated guest gets and releases while it runs. A guest that hangs releases none.

import { HoldfastError } from '../../../model/errors.ts';
import { isRbdDisk } from '../../../model/vm/vm.ts';
import type { ServedDisk } from '../../../ports/guests.ts';
import type { DiskHotplug } from '../../../ports/hypervisor/disk-hotplug.ts';
import type { Process } from '../process.ts';
import type { VirtualTime } from '../time.ts';

interface Devices {
  isRunning(): boolean;
  has(name: string): boolean;
  attach(disk: ServedDisk, layers: readonly ServedDisk[]): Promise<void>;
  /** Calls back when the guest has flushed and closed the disk. */
  release(name: string, done: () => void): void;
}

/** For one command to the monitor. */
const commandMs = 5;

export class VirtualHotplug {
  readonly #time: VirtualTime;
  readonly #devices: Devices;
  readonly #changes = new Map<string, 'served' | 'relayed' | 'other'>();
  readonly #leaving = new Set<string>();
  /** The disks that the guest was started without. */
  readonly #expected: readonly string[];

  constructor(time: VirtualTime, devices: Devices, expected: readonly string[]) {
    this.#time = time;
    this.#devices = devices;
    this.#expected = expected;
  }

  isRelayed(name: string): boolean {
    return this.#changes.get(name) === 'relayed';
  }

  seenBy(daemon: Process): DiskHotplug {
    const changes = this.#changes;
    const devices = this.#devices;
    const command = async <Result>(work: () => Result | Promise<Result>): Promise<Result> => {
      await new Promise<void>((resolve) => this.#time.after(commandMs, resolve, daemon));
      if (!devices.isRunning()) throw new HoldfastError('not-running', 'the guest is not running');
      return work();
    };
    return {
      get changed() {
        return [...changes.keys()];
      },
      get served() {
        return [...changes].flatMap(([name, how]) => (how === 'other' ? [] : [name]));
      },
      refusal: async (disk) => ('path' in disk ? 'files are not modelled' : null),
      plug: (disk, socket, layers = []) => {
        const served = { name: disk.name, socket: socket ?? '' };
        if (this.#expected.includes(disk.name) && !changes.has(disk.name) && daemon.isAlive) {
          return devices.attach(served, layers);
        }
        return command(() => {
          if (devices.has(disk.name)) return;
          changes.set(disk.name, isRbdDisk(disk) ? 'relayed' : 'served');
          return devices.attach(served, layers);
        });
      },
      unplug: (name) => command(() => this.#unplug(name)),
      presence: (name) =>
        command(() => {
          if (!devices.has(name)) return 'absent';
          return this.#leaving.has(name) ? 'leaving' : 'attached';
        }),
    };
  }

  #unplug(name: string): void {
    if (!this.#changes.has(name)) this.#changes.set(name, 'other');
    if (!this.#devices.has(name) || this.#leaving.has(name)) return;
    this.#leaving.add(name);
    this.#devices.release(name, () => {
      this.#leaving.delete(name);
      this.#changes.set(name, 'other');
    });
  }
}
