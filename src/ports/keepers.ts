// The daemon's port to keepers: the one of its own host, and those of all hosts whose locks it votes on.

import type { HoldRequest, Pulse } from '../model/ha/keeper.ts';
import type { HostId } from '../model/ids.ts';

export interface Keepers {
  /** Sends the pulse to this host's keeper, and starts one if there is none. Never throws and never waits. */
  pulse(pulse: Pulse): void;
  /** The sender's name is authenticated, and it is a member. */
  onRequest(listener: (from: HostId, request: HoldRequest) => void): void;
}
