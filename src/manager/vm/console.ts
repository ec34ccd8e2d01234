// Gives access to a VM's console from any host.

import type { Ha } from '../../ha/api.ts';
import type { Peer } from '../../peer/peer.ts';
import type { Clock } from '../../ports/clock.ts';
import type { GuestConsoles } from '../../ports/consoles.ts';
import type { Log } from '../../ports/log.ts';
import type { Storage } from '../../storage/api.ts';
import type { VmViews } from '../vm-views.ts';

export interface Consoles {
  stop(): void;
}

export function createConsoles(_options: {
  /** This host's peers on the HA network and on the storage network. */
  readonly peer: Peer;
  readonly storagePeer: Peer;
  /** Null if this host's guests have no consoles. */
  readonly guestConsoles: GuestConsoles | null;
  readonly views: VmViews;
  readonly storage: Storage;
  readonly ha: Ha;
  readonly clock: Clock;
  readonly log: Log;
}): Consoles {
  return { stop() {} };
}
