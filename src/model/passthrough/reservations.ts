// Devices that a failover has planned for VMs which require them. The order to start a VM with optional requests lists
// those of its host, and the guest leaves them free, whichever of the VMs starts first.

import type { VmId } from '../ids.ts';
import { added, type PoolCounts } from './counts.ts';

export interface DeviceReservation {
  readonly vm: VmId;
  readonly devices: PoolCounts;
}

/** For how long after its start a guest leaves reserved USB devices free. It outlasts a VM's wait for its dependencies. */
const keptMs = 900_000;

/** The reservations that each guest of one host was started with. */
export class DeviceReservations {
  readonly #byGuest = new Map<
    VmId,
    { readonly all: readonly DeviceReservation[]; readonly untilMs: number }
  >();

  /** To be called at each start of a guest that asks for devices. */
  set(guest: VmId, all: readonly DeviceReservation[] | undefined, nowMs: number): void {
    if (all === undefined) this.#byGuest.delete(guest);
    else this.#byGuest.set(guest, { all, untilMs: nowMs + keptMs });
  }

  /** How many free devices the guest's optional requests must leave. `holders` have theirs already. */
  toLeave(
    guest: VmId,
    holders: readonly { readonly vm: VmId }[],
    nowMs: number,
  ): PoolCounts | undefined {
    const kept = this.#byGuest.get(guest);
    if (kept === undefined || nowMs >= kept.untilMs) return undefined;
    return kept.all
      .filter(({ vm }) => !holders.some((holder) => holder.vm === vm))
      .reduce<PoolCounts | undefined>((sum, { devices }) => added(sum, devices), undefined);
  }
}
