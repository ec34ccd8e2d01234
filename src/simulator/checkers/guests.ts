// Tracks the guests on all machines by true time, which no host knows. Checks the two central invariants: two instances
// of a VM never run at the same instant, and no instance starts without the VM's lock.

import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import { diskName } from '../../model/vm/vm.ts';
import type { Guest } from '../../ports/guests.ts';
import { Checker } from './checker.ts';

/** The part of a guest that the checker reads. */
export interface SeenGuest {
  readonly vm: VmId;
  readonly name: string;
  readonly epoch: Epoch;
  readonly state: Guest['state'];
  readonly hasRead: boolean;
  /** The guest hangs, or has given up. */
  readonly doesNothing: boolean;
  /** Names of the disks that the guest waits for, and that nobody has served for `forMs`. */
  missedDisks(forMs: number): readonly string[];
}

/** The shortest time after which a guest may be restarted without a disk that it does not require. */
const leastMissedMs = 10_000;

interface Instances {
  /** All guests that have not exited. A paused one does no harm, but may resume. */
  readonly alive: Map<SeenGuest, HostId>;
  /** The newest epoch at which any disk of the VM was read. */
  readEpoch: number;
}

export class Guests extends Checker {
  readonly #vms = new Map<VmId, Instances>();

  changed(host: HostId, guest: SeenGuest): void {
    const instances = this.#instances(guest.vm);
    if (guest.state === 'exited') {
      this.readEpoch(guest.vm);
      instances.alive.delete(guest);
      return;
    }
    const isNew = !instances.alive.has(guest);
    instances.alive.set(guest, host);
    if (isNew) this.#checkLock(host, guest);
    if (guest.state === 'running') this.#checkSingle(host, guest, instances);
  }

  /** The newest epoch of the VM at which its disks were read; 0: none. */
  readEpoch(vm: VmId): number {
    const instances = this.#instances(vm);
    for (const guest of instances.alive.keys()) {
      if (guest.hasRead && guest.epoch > instances.readEpoch) instances.readEpoch = guest.epoch;
    }
    return instances.readEpoch;
  }

  /** Somebody uses the VM's disks at this epoch, and has read them, because every user reads before it writes. */
  hasRead(vm: VmId, epoch: Epoch): void {
    const instances = this.#instances(vm);
    instances.readEpoch = Math.max(instances.readEpoch, epoch);
  }

  /** The host on which a guest of this epoch has not exited; null: there is none. */
  aliveAt(vm: VmId, epoch: Epoch): HostId | null {
    for (const [guest, host] of this.#instances(vm).alive) if (guest.epoch === epoch) return host;
    return null;
  }

  /** The guest's host takes it for hung, and ends it. */
  takenForHung(vm: VmId, epoch: Epoch): void {
    for (const [guest, host] of this.#instances(vm).alive) {
      if (guest.epoch !== epoch || guest.doesNothing || this.#missesOptional(guest)) continue;
      this.report(
        'ends-only-hung',
        `${guest.name} was killed on ${host} (epoch ${epoch}) although it was working`,
      );
    }
  }

  #missesOptional(guest: SeenGuest): boolean {
    const record = this.ledger.namespace(guest.vm);
    const optional = record?.optional?.map((object) => diskName(record, object)) ?? [];
    return guest.missedDisks(leastMissedMs).some((name) => optional.includes(name));
  }

  /** A lock of the VM is committed. A guest that ran under an older one must have been stopped by its deadline, which
   * has passed. */
  lockCommitted(vm: VmId, epoch: Epoch): void {
    for (const [guest, host] of this.#instances(vm).alive) {
      if (guest.state !== 'running' || guest.epoch >= epoch) continue;
      this.report(
        'stopped-before-next-lock',
        `${guest.name} still runs on ${host} (epoch ${guest.epoch}), and its lock has epoch ${epoch}`,
      );
    }
  }

  /** The hosts that run the VM now. */
  runningOn(vm: VmId): HostId[] {
    return [...this.#instances(vm).alive].flatMap(([guest, host]) =>
      guest.state === 'running' ? [host] : [],
    );
  }

  #checkSingle(host: HostId, guest: SeenGuest, { alive }: Instances): void {
    if (alive.size === 1) return;
    for (const [other, otherHost] of alive) {
      if (other === guest || other.state !== 'running') continue;
      this.report(
        'single-instance',
        `${guest.name} runs on ${host} (epoch ${guest.epoch}) and on ${otherHost} (epoch ${other.epoch})`,
      );
    }
  }

  #checkLock(host: HostId, guest: SeenGuest): void {
    const lock = this.ledger.namespace(guest.vm)?.lock;
    if (lock?.holder === host && lock.epoch === guest.epoch) return;
    const named =
      lock === undefined
        ? 'no record of it is committed'
        : `its lock is held by ${lock.holder ?? 'nobody'} (epoch ${lock.epoch})`;
    this.report(
      'started-with-lock',
      `${guest.name} was started on ${host} at epoch ${guest.epoch}, and ${named}`,
    );
  }

  #instances(vm: VmId): Instances {
    return this.#vms.getOrInsertComputed(vm, () => ({ alive: new Map(), readEpoch: 0 }));
  }
}
