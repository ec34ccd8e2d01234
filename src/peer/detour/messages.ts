// What two hosts tell each other about a detour: one-way messages on the HA network, and markers on the storage
// network. See docs/internals/protocols/detour.md.

import type { Message } from '../typed-peer.ts';

/** `length` is that of the whole frame. */
export interface Piece {
  readonly offset: number;
  readonly length: number;
}

export interface DetourMessages {
  /** Asks for an `alive` marker, and then for `detour.here`. */
  readonly 'detour.ask': Message<null>;
  readonly 'detour.here': Message<null>;
  /** Each end has an id of its own for the detour. */
  readonly 'detour.open': Message<{ readonly id: string }>;
  readonly 'detour.accept': Message<{ readonly id: string }>;
  /** The sender has left the storage network for good. */
  readonly 'detour.refuse': Message<null>;
  /** The payload is a whole frame. */
  readonly 'detour.frame': Message<null>;
  readonly 'detour.piece': Message<Piece>;
  /** So many more pieces have arrived. */
  readonly 'detour.ack': Message<number>;
  /** For how long the sender has had a working storage path to some host; null if it has none. */
  readonly 'detour.direct': Message<number | null>;
  /** The sender's further frames follow its `enter` marker. */
  readonly 'detour.leave': Message<null>;
}

/** The first byte of a marker. No frame begins with one of these. */
export const markers = { alive: 1, ping: 2, enter: 3 } as const;

export const aliveMarker = Uint8Array.of(markers.alive);
/** Larger than any jumbo frame, so that a path which drops those does not pass for repaired. */
export const pingMarker = new Uint8Array(16 * 1024).fill(markers.ping);
/** For a witness, whose line may be narrow, and whose segments are small anyway. */
export const smallPingMarker = Uint8Array.of(markers.ping);

/** `id`: the receiver's. */
export function enterMarker(id: string): Uint8Array {
  return Uint8Array.of(markers.enter, ...Array.from(id, (it) => it.charCodeAt(0)));
}

export function idIn(marker: Uint8Array): string {
  return String.fromCharCode(...marker.subarray(1, 65));
}
