// The blocks of an open disk that no in-sync replica can read. The writer sees every read and write, so it keeps the list,
// and saves it in the disk's record. The list is only a report: no request depends on it.
// docs/internals/protocols/checksums.md, "Unreadable blocks".

import { isError } from '../../model/errors.ts';
import type { StoreId } from '../../model/ids.ts';
import { sameJson } from '../../model/json.ts';
import { inBlocks, limits } from '../../model/limits.ts';
import { guestRanges } from '../../model/qcow2/guest-ranges.ts';
import type { DiskRecord, Fence, Unreadable } from '../../model/record.ts';
import { releaseBuffer } from '../../ports/buffers.ts';
import { RangeSet } from '../block/range-set.ts';
import { type Segment, segments } from '../block/stripe-map.ts';
import type { Mirror } from '../mirror/mirror.ts';
import type { DiskOptions } from './open-disk.ts';
import { assertFence } from './record-steps.ts';
import type { DiskIo } from './striped-io.ts';
import type { Layout } from './target-layout.ts';

const maxRanges = { inMemory: 16_384, inRecord: 128 };
/** Blocks are found and overwritten in bursts, which share one change of the record. */
const saveDelayMs = 1000;
/** A failing drive may take seconds for each block, and a write to the piece waits for that. */
const recheckBytes = 64 * 1024;

/** The parts of the disk's state that are needed here. */
interface State {
  readonly options: DiskOptions;
  readonly sizeBytes: number;
  readonly fence: Fence;
  readonly layout: Layout;
  readonly io: Pick<DiskIo, 'read'>;
  readonly isClosed: boolean;
  readonly isSuspended: boolean;
  mirror(stripe: number): Mirror;
}

export class UnreadableBlocks {
  /** The devices of all replicas that this writer has had, and those that the record names. */
  readonly stores = new Set<StoreId>();
  /** A block has been listed since the disk was opened. A copy may have it bad, even if its source has since been healed. */
  hasListed = false;
  readonly #state: State;
  /** By their offsets on the disk, so that they outlast a change of its layout. */
  readonly #blocks = new RangeSet(maxRanges.inMemory);
  /** The record's ranges may include good blocks. Until they have been read again, its count is the better one. */
  #maxBytes = Number.POSITIVE_INFINITY;
  /** Of a layer: where the guest has the listed blocks. Undefined while that is not known. */
  #inGuest: Unreadable['inGuest'];
  #changes = 0;
  #savedChanges = 0;
  #isSaveDue = false;
  #recheck: object | null = null;
  #toldAtMs = Number.NEGATIVE_INFINITY;

  constructor(state: State) {
    this.#state = state;
  }

  get isEmpty(): boolean {
    return this.#blocks.bytes === 0;
  }

  get isSaved(): boolean {
    return this.#savedChanges === this.#changes;
  }

  load({ unreadable }: DiskRecord): void {
    if (unreadable === undefined) return;
    this.hasListed = true;
    for (const [offset, length] of unreadable.ranges) this.#blocks.add(offset, offset + length);
    for (const store of unreadable.stores) this.stores.add(store);
    this.#maxBytes = unreadable.bytes;
    this.#inGuest = unreadable.inGuest;
  }

  /** Adds the block at this offset. Returns whether it is the first new one of a pass, which is worth an event. */
  add(offset: number): boolean {
    const { sizeBytes, options } = this.#state;
    const end = Math.min(sizeBytes, offset + limits.blockBytes);
    if (offset >= end || this.#blocks.from(offset)?.offset === offset) return false;
    const nowMs = options.clock.now();
    const isNews = this.isEmpty || nowMs - this.#toldAtMs > options.timings.scrubIntervalMs;
    if (isNews) this.#toldAtMs = nowMs;
    this.hasListed = true;
    this.#blocks.add(offset, end);
    this.#maxBytes += end - offset;
    this.#changed();
    return isNews;
  }

  /** The disk cannot be opened, because all in-sync replicas of a stripe are damaged. Never rejects. */
  async addAll(): Promise<void> {
    this.#blocks.add(0, this.#state.sizeBytes);
    this.#maxBytes = Number.POSITIVE_INFINITY;
    this.#inGuest = undefined;
    await this.#saveList();
  }

  /** These whole blocks have been read or overwritten. */
  delete(offset: number, length: number): void {
    const before = this.#blocks.bytes;
    this.#blocks.delete(offset, offset + length);
    if (this.#blocks.bytes !== before) this.#changed();
  }

  /** The first listed blocks from this offset on that lie in one region of one stripe, and are few enough to lock at once. */
  next(from: number): (Segment & { readonly end: number }) | null {
    const range = this.#blocks.from(from);
    if (range === null) return null;
    const { mirrors, blueprint } = this.#state.layout;
    const bytes = Math.min(inBlocks(range.length), recheckBytes - (range.offset % recheckBytes));
    const piece = segments(
      mirrors.length,
      blueprint.stripeBytes,
      range.offset,
      bytes,
    )[0] as Segment;
    return { ...piece, end: range.offset + piece.length };
  }

  /** A copy of the disk begins, so the next new block gets an event. */
  beginPass(): void {
    this.#toldAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Returns the record with the present list; `record` itself if it has that. */
  applyTo(record: DiskRecord): DiskRecord {
    const { unreadable: saved, acceptFrom, ...rest } = record;
    if (this.isEmpty) return saved === undefined ? record : rest;
    const unreadable = {
      bytes: Math.min(this.#blocks.bytes, this.#maxBytes),
      ranges: forRecord(this.#blocks),
      ...(this.#inGuest && { inGuest: this.#inGuest }),
      stores: [...this.stores],
    } satisfies Unreadable;
    const isSame = saved !== undefined && sameJson({ ...saved }, unreadable);
    if (isSame) return record;
    // The operator has not agreed to accept blocks that were lost later.
    const isAccepted = acceptFrom !== undefined && unreadable.bytes <= (saved?.bytes ?? 0);
    return { ...rest, unreadable, ...(isAccepted && { acceptFrom }) };
  }

  /** Tries once to save the list, and never rejects. Resolves to false if another try may succeed. */
  async save(): Promise<boolean> {
    const changes = this.#changes;
    // The search of a large layer takes a while, and must not delay the report.
    const isOver =
      (await this.#saveList()) && (!(await this.#locate()) || (await this.#saveList()));
    if (isOver) this.#savedChanges = Math.max(changes, this.#savedChanges);
    return isOver;
  }

  /** Looks up where the guest has the listed blocks of a layer. Resolves with whether that is known now. */
  async #locate(): Promise<boolean> {
    const { options, sizeBytes } = this.#state;
    if (options.layer !== 'qcow2' || this.isEmpty) return false;
    const changes = this.#changes;
    const read = (offset: number, length: number): Promise<Uint8Array> =>
      new Promise((resolve, reject) => {
        if (length === 0 || offset + length > sizeBytes)
          throw new RangeError('no part of the layer');
        this.#state.io.read(offset, length, (error, bytes) =>
          error ? reject(error) : resolve(bytes),
        );
      });
    const found = await guestRanges({ read }, forRecord(this.#blocks)).catch(() => null);
    if (found === null || changes !== this.#changes) return false;
    const inGuest = new RangeSet(maxRanges.inMemory);
    for (const [offset, length] of found) inGuest.add(offset, offset + length);
    this.#inGuest = forRecord(inGuest);
    return true;
  }

  async #saveList(): Promise<boolean> {
    const { options, fence } = this.#state;
    try {
      await options.change(options.object, (current) => {
        assertFence(current, fence);
        return this.applyTo(current);
      });
      return true;
    } catch (error) {
      options.log.debug(`cannot record the unreadable blocks of ${options.name}: ${String(error)}`);
      return isError(error, 'fenced') || isError(error, 'unknown-vm');
    }
  }

  /** Reads the listed blocks again, within the budget for repair. What can be read leaves the list as with any read. */
  recheck(): void {
    if (this.isEmpty) return;
    const state = this.#state;
    const attempt = {};
    this.#recheck = attempt;
    const isWanted = () => this.#recheck === attempt && !state.isClosed && !state.isSuspended;
    const turn = state.options.budget.addJob({ isWanted, inSyncReplicas: () => Infinity });
    const step = (from: number): void => {
      if (!isWanted()) return;
      if (this.next(from) === null) return this.#endRecheck();
      turn(recheckBytes, (ended) => {
        const piece = this.next(from);
        const next = (): void => {
          ended();
          step(piece?.end ?? from);
        };
        if (piece === null) return next();
        state.mirror(piece.stripe).read(piece.offset, piece.length, (_error, content) => {
          releaseBuffer(content);
          next();
        });
      });
    };
    step(0);
  }

  #endRecheck(): void {
    this.#recheck = null;
    const isUnlocated = this.#state.options.layer === 'qcow2' && !this.#inGuest?.length;
    if (isUnlocated || this.#maxBytes < this.#blocks.bytes) this.#changed();
    this.#maxBytes = Number.POSITIVE_INFINITY;
  }

  #changed(): void {
    this.#changes += 1;
    this.#inGuest = undefined;
    this.#saveSoon();
  }

  #saveSoon(): void {
    const state = this.#state;
    if (this.#isSaveDue) return;
    this.#isSaveDue = true;
    state.options.clock.after(saveDelayMs, () => {
      if (state.isClosed) return;
      const changes = this.#changes;
      void this.save().then((isOver) => {
        this.#isSaveDue = false;
        if (!isOver || this.#changes !== changes) this.#saveSoon();
      });
    });
  }
}

function forRecord(blocks: RangeSet): Unreadable['ranges'] {
  return blocks.cover(maxRanges.inRecord).map(({ offset, length }) => [offset, length] as const);
}
