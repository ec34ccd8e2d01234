// Checks that no guest is killed that would have gone on, except by fencing or by a user. It looks at every end of a
// process that a daemon asks for, so it also sees a kill that bypasses the product's one place for them. The reasons that it
// accepts are listed in docs/reference/failures.md, "When Holdfast kills a guest".

import type { ClusterEvent } from '../../model/events.ts';
import type { VmId } from '../../model/ids.ts';
import { specOf } from '../../model/vm/vm.ts';
import type { VirtualGuest } from '../world/guest/guest.ts';
import type { Machine } from '../world/machine.ts';
import { Checker } from './checker.ts';
import { Handovers } from './handovers.ts';

export class Kills extends Checker {
  /** What the guest's host has announced about its kill. */
  readonly #details = new WeakMap<VirtualGuest, ClusterEvent['details']>();
  readonly #judged = new WeakSet<VirtualGuest>();
  readonly #handovers = new Handovers(this);
  /** Guests that are paused for a handover, with what kept all other hosts from running them. */
  readonly #futile = new WeakMap<VirtualGuest, string>();

  emitted({ name, guests }: Machine, { type, vm, details }: ClusterEvent): void {
    this.#handovers.noteHosts();
    const guest = guests.get(vm as VmId);
    if (guest === undefined) return;
    if (type === 'vm.exited' && !this.#details.has(guest)) this.#details.set(guest, details);
    if (type === 'vm.resumed') this.#futile.delete(guest);
    const obstacle = type === 'vm.evacuating' ? this.#handovers.obstacle(name, guest) : null;
    if (obstacle !== null) this.#futile.set(guest, obstacle);
  }

  guestChanged(machine: Machine, guest: VirtualGuest): void {
    if (guest.killedWhile === null || this.#judged.has(guest)) return;
    this.#judged.add(guest);
    if (guest.isHeld || guest.isWantedDown) return;
    const which = `${guest.name} was killed on ${machine.name} (epoch ${guest.epoch})`;
    const obstacle = this.#futile.get(guest);
    if (obstacle !== undefined)
      this.report('handover-has-a-target', `${which} for a handover, although ${obstacle}`);
    const problem = this.#isFenced(machine, guest) ? null : this.#problemOf(guest);
    if (problem !== null) this.report('spares-healthy-guests', `${which} ${problem}`);
  }

  #isFenced({ name, config }: Machine, guest: VirtualGuest): boolean {
    const record = this.ledger.namespace(guest.vm);
    if (record?.lifecycle !== 'ready' || config.removed.has(name)) return true;
    if (record.lock.holder !== name || record.lock.epoch !== guest.epoch) return true;
    return guest.killedWhile === 'paused' && specOf(record).isolationResponse === 'kill';
  }

  #problemOf(guest: VirtualGuest): string | null {
    const details = this.#details.get(guest);
    const spec = specOf(this.ledger.namespace(guest.vm) ?? { files: {} });
    if (details?.['drill'] === true) return null;
    switch (details?.['cause']) {
      case 'revert':
        return spec.snapshots?.some(({ state }) => state === 'reverting')
          ? null
          : 'for a revert that nobody has asked for';
      case 'halted':
        return guest.hasHalted ? null : 'as halted, which it was not';
      case 'hung':
        return guest.os.willReboot && spec.protected === false
          ? 'although it would have rebooted, and no restart follows'
          : null;
      // `ends-only-hung` and `ends-only-failing` judge the evidence. The state of its storage is not compared.
      case 'failing':
      case 'storage':
        return null;
      default:
        return 'under a valid lock, without evidence, and without a request of a user';
    }
  }
}
