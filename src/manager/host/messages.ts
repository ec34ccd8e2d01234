// The protocol by which hosts agree on the removal of a host, over the HA network.

import type { HostId } from '../../model/ids.ts';
import type { Message } from '../../peer/typed-peer.ts';

export interface RemovalMessages {
  /** The sender is about to remove `host`. Fails with `conflict` if the receiver still reaches that host, or is
   * removing another one. */
  'manager.removing': Message<{ readonly host: HostId }>;
}
