// The disks that a simulated guest gets and releases while it runs. A guest that hangs releases none.

import { isRbdDisk } from '../../../model/vm/vm.ts';
import type { DiskHotplug } from '../../../ports/hypervisor/disk-hotplug.ts';
import type { Process } from '../process.ts';
import { commandsTo, type GuestInside } from './inside.ts';

/** For one command to the monitor. */
const commandMs = 5;

export class VirtualHotplug {
  readonly #with: GuestInside;
  readonly #changes = new Map<string, 'served' | 'relayed' | 'other'>();
  readonly #leaving = new Set<string>();
  /** The disks that the guest was started without. */
  readonly #expected: readonly string[];
  readonly #onEjected: (name: string) => void;

  constructor(inside: GuestInside, expected: readonly string[], onEjected: (name: string) => void) {
    this.#onEjected = onEjected;
    this.#with = inside;
    this.#expected = expected;
  }

  isRelayed(name: string): boolean {
    return this.#changes.get(name) === 'relayed';
  }

  seenBy(daemon: Process): DiskHotplug {
    const changes = this.#changes;
    const { guest } = this.#with;
    const command = commandsTo(this.#with, daemon);
    return {
      get changed() {
        return [...changes.keys()];
      },
      get served() {
        return [...changes].flatMap(([name, how]) => (how === 'other' ? [] : [name]));
      },
      refusal: async () => null,
      plug: (disk, socket, layers = []) => {
        const served = 'path' in disk ? disk : { name: disk.name, socket: socket ?? '' };
        if (this.#expected.includes(disk.name) && !changes.has(disk.name) && daemon.isAlive) {
          return guest.attachDisk(served, layers);
        }
        return command(commandMs, () => {
          if (guest.diskNames.includes(disk.name)) return;
          if ('path' in disk) guest.paths.add(disk);
          changes.set(disk.name, isRbdDisk(disk) ? 'relayed' : 'path' in disk ? 'other' : 'served');
          return guest.attachDisk(served, layers);
        });
      },
      unplug: (name) => command(commandMs, () => this.#unplug(name)),
      presence: (name) =>
        command(commandMs, () => {
          if (!guest.diskNames.includes(name)) return 'absent';
          return this.#leaving.has(name) ? 'leaving' : 'attached';
        }),
    };
  }

  /** The guest lets go of a disk unasked. */
  eject(name: string): void {
    this.#unplug(name, () => this.#onEjected(name));
  }

  /** The guest was asked for that on another host, or before a suspend. Its daemon here does not know. */
  continueRelease(name: string): void {
    if (!this.#with.guest.diskNames.includes(name)) return;
    this.#with.guest.releaseDisk(name, () => {
      this.#changes.set(name, 'other');
      this.#onEjected(name);
    });
  }

  #unplug(name: string, done?: () => void): void {
    if (!this.#changes.has(name)) this.#changes.set(name, 'other');
    if (!this.#with.guest.diskNames.includes(name) || this.#leaving.has(name)) return;
    this.#leaving.add(name);
    this.#with.guest.releaseDisk(name, () => {
      this.#leaving.delete(name);
      this.#changes.set(name, 'other');
      done?.();
    });
  }
}
