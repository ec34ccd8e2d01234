// Checks the PCI and USB devices of guests. A pause does not stop a device, so a guest whose device reaches the outside
// counts as running until it has exited.

import { requestsOf } from '../../model/passthrough/requests.ts';
import { specOf } from '../../model/vm/vm.ts';
import type { VirtualGuest } from '../world/guest/guest.ts';
import type { Machine } from '../world/machine.ts';
import { Checker } from './checker.ts';

export class Passthrough extends Checker {
  readonly #seen = new WeakSet<VirtualGuest>();
  /** Those that reach the outside. A guest whose whole host stalls is left out: nothing can end it then. */
  readonly #reaching = new Set<VirtualGuest>();

  guestChanged(machine: Machine, guest: VirtualGuest): void {
    const { name, state, passed } = guest;
    if (state === 'exited' || guest.isFrozenWithGuard) return void this.#reaching.delete(guest);
    if (passed.endsAtDeadline) this.#reaching.add(guest);
    if (state === 'paused') {
      if (passed.endsAtDeadline)
        this.report(
          'devices-stopped',
          `${name} is paused on ${machine.name}, and its device is not`,
        );
      return;
    }
    for (const other of this.#reaching) {
      if (other === guest || other.vm !== guest.vm) continue;
      const host = this.world.machines.find(({ guests }) => guests.get(other.vm) === other)?.name;
      this.report(
        'devices-stopped',
        `${name} runs on ${machine.name}, and has a device on ${host}`,
      );
    }
    this.#checkExclusive(machine, guest);
    if (!this.#seen.has(guest)) this.#checkRequired(machine, guest);
    this.#seen.add(guest);
  }

  #checkExclusive({ name: host, guests }: Machine, { passed }: VirtualGuest): void {
    for (const { device } of passed.slots) {
      const users = [...guests.values()]
        .filter(({ state }) => state !== 'exited')
        .flatMap((one) => one.passed.slots.flatMap((it) => (it.device === device ? one.name : [])));
      if (device === null || users.length < 2) continue;
      this.report('devices-given', `${users.join(' and ')} have ${device.address} of ${host}`);
    }
  }

  #checkRequired({ name: host }: Machine, { vm, name, passed }: VirtualGuest): void {
    const spec = specOf(this.ledger.namespace(vm) ?? { files: {} });
    // A changed definition may have overtaken the start.
    if ((spec.version ?? 0) > 0) return;
    const held = passed.slots.filter(({ device }) => device !== null).map(({ pool }) => pool);
    for (const { pool, isOptional } of requestsOf(spec)) {
      if (isOptional) continue;
      if (held.includes(pool)) held.splice(held.indexOf(pool), 1);
      else this.report('devices-given', `${name} runs on ${host} without a device of ${pool}`);
    }
  }
}
