// The reads, writes and flushes of a component. Each goes to its ring, to its data file, or in part to both, by rules 1 to 3 and 10 of
// docs/internals/protocols/ring.md. The caller has checked the writer's token and the range.

import type { HoldfastError } from '../../../model/errors.ts';
import { limits } from '../../../model/limits.ts';
import { afterAll } from '../../../model/primitives/after-all.ts';
import { releaseBuffer, takeBuffer } from '../../../ports/buffers.ts';
import type { DiskError } from '../../../ports/disk.ts';
import type { ReadDone } from '../../block/block-device.ts';
import type { Versions } from '../../block/messages.ts';
import type { Range } from '../../block/piece-map.ts';
import { differenceOf } from '../../block/range-lists.ts';
import type { Assembly } from '../assemble.ts';
import type { ReadTimeout } from '../block-reads.ts';
import { syncFailed } from '../errors.ts';
import type { LogPosition } from '../meta.ts';
import type { WriteDone, WritePath, WriteRequest } from '../write-path.ts';
import { RingDemand } from './demand.ts';
import type { Ring } from './ring.ts';
import type { RingFile } from './ring-file.ts';
import { type Blocks, highest, looksLikeHeader, type RingStamp } from './ring-format.ts';

const { blockBytes } = limits;
const largeBytes = 16 * blockBytes;
/** Once the demand for the ring has ended, a write to a live block waits for a drain if at most so many blocks are live.
 * Otherwise a block that is rewritten all the time would keep the ring from ever becoming empty. */
const maxBlocksToWaitFor = 64;

interface Parts extends Pick<Assembly, 'intent' | 'sums' | 'syncs' | 'logged'> {
  readonly ring: Ring;
  readonly writePath: WritePath;
  readonly timeout: ReadTimeout | null;
}

export class RingedIo {
  readonly #parts: Parts;
  readonly #demand = new RingDemand();
  /** Counts the writes to the data file. Whatever an earlier run may have left unsynced counts as one. */
  #directWrites = 1;
  #flushedWrites = 0;
  #durableInRing = 0;
  /** Flushes of the ring take turns. A record has one stamp, and that of a later flush may not become durable. */
  readonly #flushes: (() => void)[] = [];

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Null: format 1. */
  get durableVersion(): number | null {
    const { logged } = this.#parts;
    return logged && Math.max(logged.durable.version, this.#durableInRing);
  }

  /** Those that an opening would find now. Null: format 1. */
  get versions(): Versions | null {
    const { ring, logged } = this.#parts;
    const { version = 0, confirmed = 0 } = ring.file?.stamp ?? {};
    return logged && highest(logged.versions, { version, confirmed: Math.min(confirmed, version) });
  }

  /** The next flush or FUA write stores these. */
  note({ version = 0, confirmed = 0 }: Partial<Versions>): void {
    const { ring, logged } = this.#parts;
    ring.versions = highest(ring.versions, { version, confirmed });
    logged?.note(ring.isEmpty ? ring.versions : { confirmed });
  }

  read(range: Range, readHome: (range: Range, done: ReadDone) => void, done: ReadDone): void {
    const { ring } = this.#parts;
    const live = ring.liveIn(range.offset, range.length);
    if (live.length === 0) return readHome(range, done);
    const target = takeBuffer(range.length);
    for (const block of live) {
      const { offset, length } = partIn(range, block);
      const content = ring.file?.get(block) as Uint8Array;
      const from = offset - block * blockBytes;
      target.set(content.subarray(from, from + length), offset - range.offset);
    }
    const gaps = between(range, live);
    const landed = afterAll<HoldfastError>(gaps.length + 1, (error) =>
      done(error, error === null ? target : new Uint8Array(0)),
    );
    for (const gap of gaps) {
      readHome(gap, (error, bytes) => {
        if (error === null) target.set(bytes, gap.offset - range.offset);
        if (error === null) releaseBuffer(bytes);
        landed(error);
      });
    }
    landed(null);
  }

  write(request: WriteRequest, done: WriteDone): void {
    const file = this.#ringFor(request);
    if (file === null && this.#parts.ring.isEmpty) return this.#writeHome(request, done);
    const plain = request.fua ? { ...request, fua: false } : request;
    const written: WriteDone = (error, translate) =>
      error === null && request.fua ? this.flush(true, done) : done(error, translate);
    if (file === null) this.#writeBeside(plain, written);
    else this.#append(file, request, this.#blocksOf(request, blocksIn(request)), written);
  }

  /** Runs a change of the data file, once its range has no live block. */
  changeHome({ offset, length }: Range, change: (done: WriteDone) => void, done: WriteDone): void {
    this.#parts.ring.whenRetired(offset, length, (failure) => {
      if (failure !== null) return done(failure);
      change((error, translate) => {
        this.#directWrites += 1;
        done(error, translate);
      });
    });
  }

  /** `mayLackSums`: it succeeds even if the device rejects the checksums. The regions of such a page keep their marks. */
  flush(mayLackSums: boolean, done: WriteDone): void {
    if (this.#parts.ring.isEmpty) return this.#flush(mayLackSums, done);
    const run = (): void =>
      this.#flush(mayLackSums, (error, translate) => {
        this.#flushes.shift();
        this.#flushes[0]?.();
        done(error, translate);
      });
    if (this.#flushes.push(run) === 1) run();
  }

  #flush(mayLackSums: boolean, done: WriteDone): void {
    const { ring, sums, syncs, logged } = this.#parts;
    const { versions } = ring;
    const hasRing = !ring.isEmpty;
    // Acknowledged data has its space, but a page of the checksum table may have none, or may lie on a bad sector.
    const isFatal = (error: DiskError | null): boolean =>
      error !== null && error.kind !== 'full' && !mayLackSums;
    if (hasRing && isFatal(ring.failure)) return done(ring.failure);
    const writes = this.#directWrites;
    let [inRing, flushed] = [0, 0];
    const synced = (error: DiskError | null): void => {
      if (error !== null) return done(error, syncFailed);
      this.#durableInRing = Math.max(this.#durableInRing, inRing);
      this.#flushedWrites = Math.max(this.#flushedWrites, flushed);
      done(null);
    };
    const syncRing = (logEnd: LogPosition | undefined, then: typeof synced): void =>
      this.#syncRing(logEnd && { ...versions, logEnd }, (error, version) => {
        inRing = version;
        then(error);
      });
    if (hasRing && writes === this.#flushedWrites && !sums.hasAdopted)
      return syncRing(logged?.durable.end, synced);
    if (!hasRing) logged?.note(versions);
    sums.writeOut((error) => {
      if (error?.kind === 'failed') syncs.doubt();
      if (isFatal(error)) return done(error);
      if (error === null) flushed = writes;
      if (!hasRing) return syncs.syncData(synced);
      const landed = afterAll(2, synced);
      syncs.syncData(landed);
      syncRing(error === null ? logged?.end : undefined, landed);
    });
  }

  /** Calls back with the version that the ring has durably, as far as that follows from this stamp. */
  #syncRing(
    stamp: RingStamp | undefined,
    done: (error: DiskError | null, version: number) => void,
  ): void {
    const { ring } = this.#parts;
    const sync = (): void => {
      const version = stamp === undefined ? 0 : (ring.file?.stamp.version ?? 0);
      if (ring.file === null) done(null, 0);
      else ring.file.sync((error) => done(error, version));
    };
    // The log gets the versions instead. If the drain fails, the records are still in the file.
    const drain = (): void => void ring.drain().then(sync, sync);
    const { file } = ring;
    if (file === null || stamp === undefined || stamp.version <= file.stamp.version) return sync();
    if (!file.hasRoomForStamp) return ring.isResting ? sync() : drain();
    file.append(new Map(), stamp, (error) => {
      ring.changed(error, true);
      if (error === null) sync();
      else drain();
    });
  }

  /** The ring's file, if the write is to go there as a whole. */
  #ringFor(request: WriteRequest): RingFile | null {
    const { ring, intent, sums } = this.#parts;
    const { offset, length, bytes } = request;
    const isAligned = offset % blockBytes === 0 && length % blockBytes === 0;
    if (ring.use === 'never' || bytes === null || length >= largeBytes || !isAligned) return null;
    const isWanted = this.#isWanted;
    this.#demand.wrote(!intent.isSet(offset, length) || !sums.hasData(offset / blockBytes));
    if (!isWanted) return null;
    ring.wanted();
    for (let at = 0; at < length; at += blockBytes)
      if (looksLikeHeader(at === 0 ? bytes : bytes.subarray(at))) return null;
    return ring.withRoomFor(length / blockBytes);
  }

  #writeHome(request: WriteRequest, done: WriteDone): void {
    this.changeHome(request, (landed) => this.#parts.writePath.write(request, landed), done);
  }

  /** The live blocks that the write touches go into the ring again, and the rest goes home. */
  #writeBeside(request: WriteRequest, done: WriteDone): void {
    const { ring } = this.#parts;
    const { offset, length, bytes } = request;
    const live = ring.liveIn(offset, length);
    const isWanted = this.#isWanted;
    const file = live.length === 0 || bytes === null ? null : ring.withRoomFor(live.length);
    if (!isWanted) ring.changed(null, false);
    if (file === null || bytes === null || (!isWanted && file.size <= maxBlocksToWaitFor))
      return this.#writeHome(request, done);
    const blocks = this.#blocksOf(request, live);
    if (blocks.values().some(looksLikeHeader)) return this.#writeHome(request, done);
    const gaps = between(request, live);
    const landed = afterAll(gaps.length + 1, done);
    this.#append(file, request, blocks, landed);
    for (const gap of gaps) {
      const part = bytes.subarray(gap.offset - offset, gap.offset - offset + gap.length);
      this.#writeHome({ ...request, ...gap, bytes: part }, landed);
    }
  }

  /** The content of these blocks after the write. One that it covers in part must be live. */
  #blocksOf(request: WriteRequest, numbers: readonly number[]): Blocks {
    const blocks: Blocks = new Map();
    const bytes = request.bytes as Uint8Array;
    for (const block of numbers) {
      const { offset, length } = partIn(request, block);
      const part = bytes.subarray(offset - request.offset, offset - request.offset + length);
      const whole = length === blockBytes ? part : this.#parts.ring.file?.get(block)?.slice();
      if (whole !== part) whole?.set(part, offset - block * blockBytes);
      blocks.set(block, whole as Uint8Array);
    }
    return blocks;
  }

  #append(file: RingFile, { offset, length }: Range, blocks: Blocks, done: WriteDone): void {
    const { ring, intent } = this.#parts;
    intent.note(offset, length);
    file.append(blocks, null, (error) => {
      ring.changed(error, this.#isWanted);
      if (error === null) done(null);
      else ring.whenRetired(offset, length, done);
    });
  }

  get #isWanted(): boolean {
    const { ring, timeout } = this.#parts;
    if (ring.use === 'never' || timeout === null) return false;
    return this.#demand.isHigh(timeout.clock.now()) || ring.use === 'always';
  }
}

const blocksIn = ({ offset, length }: Range): number[] =>
  Array.from({ length: length / blockBytes }, (_, index) => offset / blockBytes + index);

/** The part of the range that lies in this block. */
function partIn({ offset, length }: Range, block: number): Range {
  const from = Math.max(offset, block * blockBytes);
  return { offset: from, length: Math.min(offset + length, (block + 1) * blockBytes) - from };
}

/** The parts of the range outside these blocks, which are in ascending order. */
function between(range: Range, blocks: readonly number[]): Range[] {
  const taken = blocks.map((block) => ({ offset: block * blockBytes, length: blockBytes }));
  return differenceOf([range], taken);
}
