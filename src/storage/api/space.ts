// Keeps operations that copy data from filling a device. See docs/internals/protocols/space.md.

import type { HoldfastError } from '../../model/errors.ts';
import type { HostId, ObjectId, StoreId } from '../../model/ids.ts';

/** One device's part of a demand. */
export interface Share {
  readonly host: HostId;
  readonly store: StoreId;
  readonly bytes: number;
}

export interface SpaceDemand {
  /** The objects that the operation writes. */
  readonly objects: readonly ObjectId[];
  /** What it adds to each replica of each of them. Absent: that is unknown, and the operation asks for grants as it goes. So do
   * the exports of these objects that are opened from now on. */
  readonly bytes?: number;
  /** What it copies to components that are being built. */
  readonly newComponents?: readonly Share[];
  /** It ends by deleting more than it has written, so it may use half of what is kept free for guests. */
  readonly freesSpace?: true;
}

/** What a metered writer tells its host when it asks for space. It gives up the rest of its former grant. */
export interface GrantRequest {
  readonly object: ObjectId;
  /** For its next write; 0: it has none. */
  readonly neededBytes: number;
  /** Of the writes that have completed since its last request. */
  readonly writtenBytes: number;
  readonly inFlightBytes: number;
  /** The most that it has use for; absent: what an export writes in a moment. */
  readonly wantedBytes?: number;
}

export interface SpaceGrants {
  isMetered(object: ObjectId): boolean;
  /** Returns how much the export may write: at least what it needs, or 0 if it has to ask again later. */
  grant(request: GrantRequest): number;
}

export interface StorageSpace extends Pick<SpaceGrants, 'grant'> {
  /** What the operations of all hosts have reserved on this device. */
  reservedOn(store: StoreId): number;
  /** Why the demand does not fit; null if it does. `isAlone`: as if nothing were reserved. */
  shortage(demand: SpaceDemand, isAlone?: boolean): HoldfastError | null;
  /** Throws the shortage, or reserves the space until the returned function is called. If a device reaches its limit
   * meanwhile, `onShort` is called once, and the operation must stop writing. */
  reserve(demand: SpaceDemand, onShort: (error: HoldfastError) => void): () => void;
}
