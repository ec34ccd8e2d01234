// The message by which a host reports its stuck guests, and asks who could run them. It travels on either network.

import type { HostId, VmId } from '../../model/ids.ts';
import type { Message } from '../../peer/typed-peer.ts';
import type { StuckGuest } from '../api.ts';

export interface StuckMessages {
  /** The response has the answers of the receiver and of the hosts in `relayTo` that it reaches. Witnesses give none. */
  'ha.stuck': Message<StuckReport, readonly TakeoverAnswer[]>;
}

export interface StuckReport {
  readonly host: HostId;
  /** Tells a new report from a copy that another host has relayed. */
  readonly round: number;
  /** All stuck guests of `host`. */
  readonly guests: readonly StuckGuest[];
  /** The VMs that may leave, in the order in which they get memory. Each unit is one VM or a `together` group. */
  readonly units: readonly (readonly VmId[])[];
  /** The members that `host` does not reach. */
  readonly relayTo: readonly HostId[];
}

export interface TakeoverAnswer {
  readonly host: HostId;
  /** The hosts that it reaches on the storage network. */
  readonly reaches: readonly HostId[];
  /** For each unit, why this host cannot run it, as a clause that names no other VM; null if it can. */
  readonly refusals: readonly (string | null)[];
}

export const outOfReach = 'not all of its objects are accessible';
