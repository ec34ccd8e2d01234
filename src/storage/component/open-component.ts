// What the server, the scrub and the conversion can do with a component that is open. `component.ts` implements it.

import type { HoldfastError } from '../../model/errors.ts';
import type { Fence } from '../../model/record.ts';
import type { Done, ReadDone, ZeroOptions } from '../block/block-device.ts';
import type { Remains } from '../block/entries.ts';
import type { GrainHashes } from '../block/grain-hashes.ts';
import type { ComponentState, FenceResponse, HashQuery, Stamp } from '../block/messages.ts';
import type { RegionSet } from '../block/region-set.ts';
import type { Reservation } from './growth/reservation.ts';
import type { ComponentMeta } from './meta.ts';
import type { Summary } from './table/summary.ts';

export interface FenceResult {
  readonly response: Omit<FenceResponse, 'activeAt'>;
  /** The regions whose write-intent bits are set. */
  readonly regions: RegionSet;
  /** Those of them in which the in-sync replicas may differ. */
  readonly active: RegionSet;
}

export interface OpenComponent {
  readonly meta: ComponentMeta;
  readonly reservation: Reservation;
  /** What `inspect` has found wrong with the files. */
  readonly damage: HoldfastError | null;
  /** Damage that was dealt with, and that nobody has been told of yet. */
  mended: string | null;
  /** What was wrong with the files before this opening. The next `fence` reports it. */
  formerDamage: string | null;
  fence(fence: Fence): Promise<FenceResult>;
  /** Fails with `bad-block` if a block is not what was written or cannot be read, and with `unsettled-block` if a crash
   * may be the reason that a block does not match its checksum. With `adopt`, such a block is accepted as it is.
   * `unchecked` only fails if the device does. `last`: see `ReadComponent.isLast`. */
  read(
    token: string,
    offset: number,
    length: number,
    adopt: boolean | 'unchecked' | 'last',
    done: ReadDone,
  ): void;
  /** Finds out how many bytes at the start of the range are known to be empty; see `EmptyRanges`. The scrub has no token,
   * and passes null. */
  emptyBytes(
    token: string | null,
    offset: number,
    length: number,
    done: (error: HoldfastError | null, bytes: number) => void,
  ): void;
  /** Calls `start` when so little is unsynced that a write may begin; see `WriteBack`. */
  admitWrite(isRepair: boolean, bytes: number, start: () => void): void;
  /** No two requests of a writer may touch the same block at once, unless both read. */
  write(token: string, offset: number, bytes: Uint8Array, fua: boolean, done: Done): void;
  /** Marks whole blocks as bad, because no replica knows what they should hold. Reads then fail with `bad-block`.
   * `remains` are for a single block. */
  writeBad(token: string, offset: number, length: number, done: Done, remains?: Remains): void;
  zero(token: string, offset: number, length: number, options: ZeroOptions, done: Done): void;
  /** Marks the range durably as being written, and changes no data. */
  mark(token: string, offset: number, length: number, done: Done): void;
  /** The next flush or FUA write stores these. Format 1 ignores them. */
  noteVersions(token: string, stamp: Partial<Stamp>): void;
  /** The version that is durable. Null: format 1. */
  readonly durableVersion: number | null;
  /** `isLast`: this is the last replica, so the flush succeeds even if the device rejects the checksums. */
  flush(token: string, done: Done, isLast?: boolean): void;
  /** Every component of the layout has these regions durably. */
  clearIntent(token: string, regions: RegionSet): void;
  /** Every in-sync replica has these regions durably. */
  markEqual(token: string, regions: RegionSet): void;
  /** See `WriteIntent.pieces`. Throws `fenced`. */
  pieces(token: string, first: number, count: number): Uint16Array;
  /** The digests of so many pages of the checksum table. Throws `fenced`. */
  digests(token: string, first: number, count: number): Uint32Array;
  /** The entries of one page of the checksum table. */
  entries(token: string, page: number): Promise<Uint32Array>;
  /** See `hashData`. */
  hashes(token: string, query: HashQuery, accepted: GrainHashes): Promise<GrainHashes>;
  /** Checks the files. Rejects with `damaged`, or with the error of the device. */
  inspect(): Promise<ComponentState>;
  /** Reads all of the table, and syncs. The returned function gives the summary once the component is closed; null if the
   * table on the device may be another. */
  summarise(token: string, onProgress: () => void): Promise<() => Summary | null>;
  /** Returns the offsets of the blocks in a range (of whole blocks) that do not match their checksums or cannot be
   * read. Needs no token, and may be called at any time: blocks that are being written meanwhile are left out. */
  verify(offset: number, length: number): Promise<number[]>;
  readonly hasWriter: boolean;
  /** One of the component's files accepts no more writes. The component has to be reopened, and then reports
   * `mayHaveLost`. */
  readonly isSpent: boolean;
  /** Whether only reads are in flight. How long a device takes for these says nothing about its progress. */
  readonly isOnlyReading: boolean;
  /** `isKept`: the device works and the component will be opened again, so it is worth a sync. */
  close(isKept?: boolean): Promise<void>;
}
