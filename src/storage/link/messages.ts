// The messages with which hosts check their links to the storage network.

import type { HostId } from '../../model/ids.ts';
import type { Message } from '../../peer/typed-peer.ts';

/** Larger than any jumbo frame. */
export const probePayload = new Uint8Array(16 * 1024);

export interface LinkMessages {
  /** A full-size probe. Request and response both carry `probePayload`. */
  'link.probe': Message<null>;
  /** Asks a witness which hosts it reaches, other than witnesses. */
  'link.reached': Message<null, readonly HostId[]>;
  /** Asks for how long the receiver has reached a majority of the members without a break. */
  'link.steady': Message<null, { readonly forMs: number }>;
}
