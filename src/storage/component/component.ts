// One component on this host: its checksummed data, its header (identity and fence) and its write-intent bitmap. It
// never returns bytes other than those that were written. It serves only the last writer to fence it, and accepts no
// older fence. Fencing waits for the requests that older writers have in flight, so that none of them lands afterwards.

import { HoldfastError } from '../../model/errors.ts';
import { inBlocks, limits } from '../../model/limits.ts';
import { InFlight } from '../../model/primitives/in-flight.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { mapInPool } from '../../model/primitives/pool.ts';
import { compareFences, type Fence } from '../../model/record.ts';
import type { Timer } from '../../ports/clock.ts';
import type { DiskError, LocalDisk } from '../../ports/disk.ts';
import { promised } from '../../ports/disk-calls.ts';
import { type Done, type ReadDone, type ZeroOptions } from '../block/block-device.ts';
import { digestOf, entriesPerPage, pageSpanBytes, type Remains } from '../block/entries.ts';
import type { GrainHashes } from '../block/grain-hashes.ts';
import type {
  ComponentState,
  FenceResponse,
  HashQuery,
  Stamp,
  Versions,
} from '../block/messages.ts';
import type { Range } from '../block/piece-map.ts';
import { coveredBytes, type Survey, spanOf } from '../block/range-lists.ts';
import type { RegionSet } from '../block/region-set.ts';
import { type Assembly, assemble } from './assemble.ts';
import type { BlockChecksums } from './block-checksums.ts';
import type { ReadTimeout } from './block-reads.ts';
import type { CheckedBlocks } from './checked-blocks.ts';
import { PageCache } from './checksum-cache.ts';
import { hashData } from './data-hashes.ts';
import { EmptyRanges } from './empty-ranges.ts';
import { componentError } from './errors.ts';
import { Reservation } from './growth/reservation.ts';
import { dataPath } from './layout.ts';
import type { ComponentMeta } from './meta.ts';
import { readAllPages } from './proof/convert.ts';
import { recheck } from './proof/recheck.ts';
import { Ring, type RingUse } from './ring/ring.ts';
import { RingedIo } from './ring/ringed-io.ts';
import { CacheWindow } from './scrub/cache-window.ts';
import type { ComponentSyncs } from './syncs.ts';
import type { Summary } from './table/summary.ts';
import type { WriteBack } from './write-back.ts';
import { type WriteDone, WritePath } from './write-path.ts';
import { WritesUnderWay } from './writes-under-way.ts';

const { blockBytes } = limits;

/** Rejects with DiskError `missing`, or with `damaged`. `newToken` must never repeat a token. `hasLost`: see
 * `AssemblyOptions`. */
export async function openComponent(
  disk: LocalDisk,
  name: string,
  newToken: () => string,
  hasLost = false,
  cache = new PageCache(),
  timeout: ReadTimeout | null = null,
): Promise<OpenComponent> {
  const assembly = await assemble({
    ...{ disk, name, hasLost, cache, timeout },
    onDamagedPage: (index, isLost) => component.onDamagedPage(index, isLost),
    onFailedSync: () => component.revokeToken(),
  });
  const component: OpenComponent = new OpenComponent({
    ...assembly,
    disk,
    name,
    newToken,
    timeout,
  });
  return component;
}

export interface FenceResult {
  readonly response: Omit<FenceResponse, 'activeAt'>;
  /** The regions whose write-intent bits are set. */
  readonly regions: RegionSet;
  /** Those of them in which the in-sync replicas may differ. */
  readonly active: RegionSet;
}

interface ComponentParts extends Assembly {
  readonly disk: LocalDisk;
  readonly name: string;
  readonly newToken: () => string;
  readonly timeout: ReadTimeout | null;
}

/** A flush has the header vouch for the log if no cleared mark has done that for so long. */
const vouchEveryMs = 5000;
/** Longer than a guest's file system waits between two commits of its journal. */
const holdWhileIdleMs = 10_000;
const pagesAtOnce = 8;

export class OpenComponent {
  readonly reservation: Reservation;
  /** What `inspect` has found wrong with the files. */
  damage: HoldfastError | null = null;
  /** Damage that was dealt with, and that nobody has been told of yet. */
  mended: string | null = null;
  /** What was wrong with the files before this opening. The next `fence` reports it. */
  formerDamage: string | null = null;
  private idleTimer: Timer | null = null;
  private unvouchedSinceMs: number | null = null;
  private readonly parts: ComponentParts;
  private readonly sums: BlockChecksums;
  private readonly syncs: ComponentSyncs;
  private readonly blocks: CheckedBlocks;
  private readonly writePath: WritePath;
  private readonly ring: Ring;
  private readonly io: RingedIo;
  private readonly emptyRanges: EmptyRanges;
  private readonly cacheWindow: CacheWindow;
  /** The token of the current writer. Null: there is none. */
  private token: string | null = null;
  /** By offset: errors of writes whose writer had timed out. The writer gets the error when it resends the write, and
   * would otherwise never see it. */
  private readonly unreportedErrors = new Map<
    number,
    { readonly length: number; readonly error: DiskError }
  >();
  /** Writes and syncs. */
  private readonly inFlight: InFlight;
  /** The writer's reads. A device may take minutes to fail one, so `close` does not wait for them. */
  private readonly reading = new InFlight();
  private readonly writes = new WritesUnderWay();
  private readonly fences = new Mutex();

  constructor(parts: ComponentParts) {
    const { data, sums, timeout } = parts;
    this.parts = parts;
    this.reservation = new Reservation(parts);
    this.inFlight = parts.inFlight;
    this.sums = sums;
    this.syncs = parts.syncs;
    this.blocks = parts.blocks;
    this.emptyRanges = new EmptyRanges((offset) => this.nextData(offset), sums, timeout);
    this.cacheWindow = new CacheWindow(data);
    const writePath = (this.writePath = new WritePath(parts));
    const onDrained = (): void => this.whenIdle();
    this.ring = new Ring({ ...parts, writePath, writes: this.writes, onDrained });
    this.io = new RingedIo({ ...parts, writePath, ring: this.ring });
  }

  /** See `Ring.onStep`. */
  watchDrains(onStep: Ring['onStep']): void {
    this.ring.onStep = onStep;
  }

  revokeToken(): void {
    this.token = null;
  }

  onDamagedPage(index: number, isLost: boolean): void {
    const outcome = isLost ? 'the blocks count as bad' : 'they were computed again';
    this.mended ??= `The checksums in ${dataPath(this.parts.name)} for the blocks from offset ${index * pageSpanBytes} on were corrupt, and ${outcome}`;
  }

  get meta(): ComponentMeta {
    return this.parts.header.meta;
  }

  /** Whether only reads are in flight. How long a device takes for these says nothing about its progress. */
  get isOnlyReading(): boolean {
    return this.inFlight.isIdle && !this.reading.isIdle;
  }

  get hasWriter(): boolean {
    return this.token !== null;
  }

  /** One of the component's files accepts no more writes. The component has to be reopened, and then reports
   * `mayHaveLost`. */
  get isSpent(): boolean {
    const { data, header } = this.parts;
    return data.hasSyncFailed || header.isSpent || this.ring.file?.hasSyncFailed === true;
  }

  /** The version that is durable. Null: format 1. */
  get durableVersion(): number | null {
    return this.io.durableVersion;
  }

  /** Those that an opening would find now. Null: format 1. */
  private get versions(): Versions | null {
    const { logged } = this.parts;
    const { version = 0, confirmed = 0 } = this.ring.file?.stamp ?? {};
    return (
      logged && {
        version: Math.max(version, logged.versions.version),
        confirmed: Math.max(Math.min(confirmed, version), logged.versions.confirmed),
      }
    );
  }

  /** The next flush or FUA write stores these. Format 1 ignores them. `ringUse`: as far as this host is concerned. */
  noteVersions(token: string, stamp: Partial<Stamp>, ringUse: RingUse = 'never'): void {
    if (token !== this.token || this.parts.logged === null) return;
    this.io.note(stamp);
    if (stamp.version === undefined) return;
    this.parts.intent.isMirrored = stamp.isMirrored === true;
    this.ring.use = stamp.isMirrored === true ? ringUse : 'never';
  }

  fence(fence: Fence): Promise<FenceResult> {
    return this.fences.run(() => this.applyFence(fence));
  }

  /** Fails with `bad-block` if a block is not what was written or cannot be read, and with `unsettled-block` if a crash
   * may be the reason that a block does not match its checksum. With `adopt`, such a block is accepted as it is.
   * `unchecked` only fails if the device does. `last`: see `ReadComponent.isLast`. */
  read(
    token: string,
    offset: number,
    length: number,
    adopt: boolean | 'unchecked' | 'last',
    done: ReadDone,
  ): void {
    const invalid = this.validate(token, offset, length);
    if (invalid !== null) return done(invalid, new Uint8Array(0));
    if (length === 0) return done(null, new Uint8Array(0));
    if (this.ring.isEmpty) return this.readHome(token, offset, length, adopt, done);
    this.io.read(
      { offset, length },
      (part, landed) => this.readHome(token, part.offset, part.length, adopt, landed),
      done,
    );
  }

  private readHome(
    token: string,
    offset: number,
    length: number,
    adopt: boolean | 'unchecked' | 'last',
    done: ReadDone,
  ): void {
    const { blocks } = this;
    this.reading.began();
    const first = Math.floor(offset / blockBytes);
    const last = Math.floor((offset + length - 1) / blockBytes);
    blocks.read(first, last, (error, whole) => {
      this.reading.ended();
      if (blocks.isClosed) return done(this.fencedError(), whole);
      if (error !== null) return done(componentError(error, this.parts.name), whole);
      const from = offset - first * blockBytes;
      const bytes = length === whole.length ? whole : whole.subarray(from, from + length);
      if (adopt === 'unchecked') return done(null, bytes);
      const mismatch = blocks.mismatch(first, whole, adopt === true);
      if (mismatch?.code === 'bad-block' && adopt === 'last' && token === this.token)
        this.onBadBlock(first);
      done(mismatch, bytes);
    });
  }

  /** After a crash, a bad block in an active region would pass for a torn write unless it is listed. An idle component
   * lists it only with the next write, because a failing drive may still serve reads as long as nothing is synced. */
  private onBadBlock(block: number): void {
    const { badList, intent, logged } = this.parts;
    if (logged === null || this.sums.knownBad(block, block).length > 0) return;
    badList.noteFound(block);
    if (!intent.isIdle || intent.isHolding || !this.ring.isEmpty) this.listBadBlocks(0, 0);
  }

  private listBadBlocks(writtenFrom: number, writtenTo: number): void {
    this.inFlight.began();
    void this.parts.badList
      .listFound(Math.floor(writtenFrom / blockBytes), Math.ceil(writtenTo / blockBytes))
      .then(() => this.inFlight.ended());
  }

  /** Finds out how many bytes at the start of the range are known to be empty. The scrub has no token, and passes null. */
  emptyBytes(
    token: string | null,
    offset: number,
    length: number,
    done: (error: HoldfastError | null, bytes: number) => void,
  ): void {
    const range = { offset, length };
    this.survey(token, [range], true).then(
      (found) => done(null, coveredBytes(found, range)),
      (error: unknown) => done(componentError(error, this.parts.name), 0),
    );
  }

  /** Finds out which parts of the ranges are not empty; see `EmptyRanges`. */
  async survey(
    token: string | null,
    ranges: readonly Range[],
    endsAtData = false,
  ): Promise<Survey> {
    const { offset, length } = spanOf(ranges);
    if (token !== null) this.assertValid(token, offset, length);
    const found = await this.emptyRanges.survey(ranges, endsAtData);
    // Fencing does not wait for this.
    if (token !== null) this.assertValid(token, offset, length);
    return this.blocks.isClosed || this.parts.data.hasSyncFailed
      ? { end: offset, used: [] }
      : found;
  }

  /** All that a survey knows of where blocks are stored. See `NextData`. */
  private nextData(offset: number): Promise<number> {
    // Before the seek, because the block may go home meanwhile.
    const live = (this.ring.file?.next(Math.floor(offset / blockBytes)) ?? Infinity) * blockBytes;
    return new Promise((resolve) =>
      this.parts.data.nextData(offset, (stored) =>
        resolve(Math.max(offset, Math.min(live, stored))),
      ),
    );
  }

  /** Says when so little is unsynced that a write may begin. */
  get writeBack(): Pick<WriteBack, 'admit' | 'isNarrow'> {
    return this.syncs.writeBack;
  }

  /** No two requests of a writer may touch the same block at once, unless both read. */
  write(token: string, offset: number, bytes: Uint8Array, fua: boolean, done: Done): void {
    const { length } = bytes;
    const finish = this.beginWrite(token, offset, length, done);
    if (finish !== null) this.io.write({ offset, length, bytes, unmap: false, fua }, finish);
  }

  /** Marks whole blocks as bad, because no replica knows what they should hold. Reads then fail with `bad-block`.
   * `remains` are for a single block. */
  writeBad(token: string, offset: number, length: number, done: Done, remains: Remains = {}): void {
    const finish = this.beginWrite(token, offset, length, done);
    const mark = (marked: WriteDone) => this.writePath.writeBad(offset, length, remains, marked);
    if (finish !== null) this.io.changeHome({ offset, length }, mark, finish);
  }

  zero(token: string, offset: number, length: number, options: ZeroOptions, done: Done): void {
    const { unmap, fua } = options;
    const finish = this.beginWrite(token, offset, length, done, unmap ? 0 : length);
    if (finish !== null) this.io.write({ offset, length, bytes: null, unmap, fua }, finish);
  }

  /** Marks the range durably as being written, and changes no data. */
  mark(token: string, offset: number, length: number, done: Done): void {
    const finish = this.beginWrite(token, offset, length, done, 0);
    if (finish !== null) this.parts.intent.set(offset, length, finish);
  }

  /** `isLast`: this is the last replica, so the flush succeeds even if the device rejects the checksums. */
  flush(token: string, done: Done, isLast = false): void {
    const { syncs, inFlight } = this;
    const { name } = this.parts;
    const invalid = this.validate(token, 0, 0);
    if (invalid !== null) return done(invalid);
    inFlight.began();
    const finish = (error: unknown) => {
      inFlight.ended();
      done(error === null ? null : componentError(error, name));
    };
    const flushed = this.sums.flushing();
    this.io.flush(isLast, (error, translate = componentError) => {
      if (error !== null) return finish(translate(error, name));
      flushed();
      this.vouchIfDue();
      syncs.settleLosses(finish);
    });
  }

  /** Every component of the layout has these regions durably. */
  clearIntent(token: string, regions: RegionSet): void {
    if (this.validate(token, 0, 0) === null) this.parts.intent.clear(this.flushed(regions));
    if (token === this.token) this.afterSettling();
  }

  /** Every in-sync replica has these regions durably. */
  markEqual(token: string, regions: RegionSet): void {
    if (this.validate(token, 0, 0) === null) this.parts.intent.markEqual(this.flushed(regions));
    if (token === this.token) this.afterSettling();
  }

  private afterSettling(): void {
    this.unvouchedSinceMs = null;
    this.whenIdle();
  }

  private whenIdle(): void {
    const { intent, logged, timeout } = this.parts;
    if (!intent.isIdle || !this.ring.isEmpty) return;
    logged?.onIdle();
    this.idleTimer?.cancel();
    if (timeout === null || !intent.isHolding) return;
    this.idleTimer = timeout.clock.after(holdWhileIdleMs, () => {
      if (intent.isIdle) intent.releaseHeld();
    });
  }

  /** A region that is written all the time never has its mark cleared. */
  private vouchIfDue(): void {
    const { logged, timeout } = this.parts;
    if (timeout === null || logged?.isUnvouched !== true) return;
    const nowMs = timeout.clock.now();
    this.unvouchedSinceMs ??= nowMs;
    if (nowMs - this.unvouchedSinceMs < vouchEveryMs) return;
    this.unvouchedSinceMs = null;
    logged.vouch().catch(() => undefined);
  }

  /** The digests of so many pages of the checksum table, as they are when the ring is drained. */
  async digests(token: string, first: number, count: number): Promise<Uint32Array> {
    this.assertValid(token, 0);
    const digests = this.sums.digests(first, count);
    const live = this.ring.liveIn(first * pageSpanBytes, count * pageSpanBytes);
    const pages = new Set(live.map((block) => Math.floor(block / entriesPerPage)));
    await mapInPool([...pages], pagesAtOnce, async (page) => {
      digests[page - first] = digestOf(await this.entries(token, page, true));
    });
    return digests;
  }

  /** The entries of one page of the checksum table, likewise. `isRaw`: see `BlockChecksums.pageOf`. */
  entries(token: string, page: number, isRaw = false): Promise<Uint32Array> {
    const { ring, sums, parts } = this;
    const first = page * entriesPerPage;
    return new Promise((resolve, reject) => {
      this.assertValid(token, first * blockBytes, 1);
      sums.load(first, first, (error) => {
        if (error !== null) return reject(componentError(error, parts.name));
        const entries = sums.pageOf(first, isRaw);
        for (const block of ring.liveIn(first * blockBytes, pageSpanBytes))
          entries[block - first] = sums.entryOf(ring.file?.get(block) as Uint8Array);
        resolve(entries);
      });
    });
  }

  /** See `hashData`. */
  async hashes(token: string, query: HashQuery, accepted: GrainHashes): Promise<GrainHashes> {
    const assertValid = () => this.assertValid(token, query.offset, query.length);
    assertValid();
    await promised((done) => this.ring.whenRetired(query.offset, query.length, done));
    return hashData(this.parts, query, accepted, assertValid);
  }

  /** Checks the files. Rejects with `damaged`, or with the error of the device. */
  async inspect(): Promise<ComponentState> {
    const { disk, header, logged } = this.parts;
    // A ring's changes of the header would void the checks. And an idle component gets its space back.
    const found = this.damage ?? (await this.ring.without(() => recheck(disk, header, logged)));
    // A failed sync takes writes too, and is reported in its own way.
    if (this.blocks.isClosed || this.isSpent) throw this.closedMeanwhile();
    this.damage = found;
    if (found !== null) throw found;
    const proof = logged && { ...(this.versions as Versions), root: logged.summary.root };
    const { mended } = this;
    this.mended = null;
    return { proof, mended };
  }

  /** Reads all of the table, and syncs. The returned function gives the summary once the component is closed; null if the
   * table on the device may be another. */
  async summarise(token: string, onProgress: () => void): Promise<() => Summary | null> {
    const { sums, parts } = this;
    await readAllPages(sums, inBlocks(this.meta.sizeBytes) / blockBytes, () => {
      this.assertValid(token, 0);
      onProgress();
    });
    // Or the writer would wait for this while the component is closed.
    this.assertValid(token, 0);
    this.inFlight.began();
    await promised((done) => this.syncs.syncAll(done, done)).finally(() => this.inFlight.ended());
    return () => (sums.isWrittenOut && !this.isSpent ? parts.table.summary : null);
  }

  /** See `WriteIntent.pieces`. Throws `fenced`. */
  pieces(token: string, first: number, count: number): Uint16Array {
    this.assertValid(token, 0);
    return this.parts.intent.pieces(first, count);
  }

  /** Takes note that the writer has flushed these regions, and returns those that need not stay active. */
  private flushed(regions: RegionSet): RegionSet {
    // Every replica has the data of these regions, so writes that failed there have been repeated since.
    for (const offset of this.unreportedErrors.keys()) {
      if (regions.has(Math.floor(offset / limits.regionBytes)))
        this.unreportedErrors.delete(offset);
    }
    // Elsewhere a checksum mismatch means corruption, not a torn write. So unsettled regions stay active.
    return this.sums.settledOf(regions);
  }

  /** Returns the offsets of the blocks in a range (of whole blocks) that do not match their checksums or cannot be
   * read. Needs no token, and may be called at any time: blocks that are being written meanwhile are left out. */
  async verify(offset: number, length: number): Promise<number[]> {
    // A device that fails here fails the read, too.
    await this.cacheWindow.moveTo(offset).catch(() => undefined);
    const first = Math.floor(offset / blockBytes);
    const last = Math.floor((Math.min(offset + length, this.meta.sizeBytes) - 1) / blockBytes);
    return this.writes.untouched(() => this.blocks.badOffsets(first, last));
  }

  /** `isKept`: the device works and the component will be opened again, so it is worth a sync. */
  async close(isKept = false): Promise<void> {
    const { inFlight, syncs } = this;
    const { header, data, table, intent } = this.parts;
    this.token = null;
    this.reservation.close();
    syncs.writeBack.close();
    if (!inFlight.isIdle) await new Promise<void>((resolve) => inFlight.idle(resolve));
    await this.ring.close(isKept && !this.isSpent);
    this.idleTimer?.cancel();
    this.blocks.isClosed = true;
    if (isKept && !this.isSpent) await syncs.saveIntent();
    await this.blocks.close();
    await Promise.all([table.close(), intent.close()]);
    await header.changes.idle();
    // The device may work again by now, and the next open learns of the loss only from the header.
    if (syncs.isLossUnrecorded) await syncs.recordLoss();
    await Promise.all([header.close(), data.close()]);
  }

  private async applyFence(fence: Fence): Promise<FenceResult> {
    const { inFlight, reading } = this;
    const { disk, name, header, intent, newToken } = this.parts;
    if (compareFences(fence, header.meta.fence) < 0) {
      throw new HoldfastError(
        'fenced',
        `component ${name} has the newer fence ${header.meta.fence.epoch}.${header.meta.fence.open}`,
      );
    }
    this.token = null; // from here on no request of an older writer begins
    if (!inFlight.isIdle) await new Promise<void>((resolve) => inFlight.idle(resolve));
    if (!reading.isIdle) await new Promise<void>((resolve) => reading.idle(resolve));
    // The component may have been reopened meanwhile, and then the header belongs to the new instance. That does not
    // imply another writer, so the error is one that makes this writer retry.
    if (this.blocks.isClosed) throw this.closedMeanwhile();
    // A new writer did not issue the writes that failed.
    if (compareFences(fence, header.meta.fence) > 0) this.unreportedErrors.clear();
    this.ring.use = 'never';
    await header.change({ fence });
    this.token = newToken();
    const { formerDamage } = this;
    this.formerDamage = null;
    return {
      response: {
        token: this.token,
        incarnation: disk.incarnation,
        mayHaveLost: header.mayHaveLost,
        isUnsettled: this.sums.isUnsettled,
        ...this.versions,
        ...(formerDamage !== null && { mended: formerDamage }),
      },
      regions: intent.marked(),
      active: intent.active(),
    };
  }

  /** Admits a write and returns the function that completes it. Returns null if `done` has been called already. */
  private beginWrite(
    token: string,
    offset: number,
    length: number,
    done: Done,
    dataBytes = length,
  ): WriteDone | null {
    const invalid = this.validate(token, offset, length);
    const unreported = this.unreportedErrors.get(offset);
    if (invalid !== null) done(invalid);
    else if (length === 0) done(null);
    else if (unreported?.length === length) {
      this.unreportedErrors.delete(offset);
      done(componentError(unreported.error, this.parts.name));
    } else {
      const { timeout } = this.parts;
      const beganMs = timeout?.clock.now() ?? 0;
      const range = { offset, length };
      if (this.parts.badList.hasFound) this.listBadBlocks(offset, offset + length);
      this.inFlight.began();
      this.writes.began(range);
      this.syncs.writeBack.began(dataBytes);
      return (error, translate = componentError) => {
        this.writes.ended(range);
        this.inFlight.ended();
        if (error !== null) {
          // A writer that has timed out keeps its token until it opens the component again.
          const isLate = timeout !== null && timeout.clock.now() - beganMs >= timeout.writeMs;
          if (isLate || token !== this.token) this.unreportedErrors.set(offset, { length, error });
        }
        if (error?.kind === 'failed') this.syncs.doubt();
        done(error === null ? null : translate(error, this.parts.name));
        this.syncs.writeBack.ended(dataBytes);
      };
    }
    return null;
  }

  private validate(token: string, offset: number, length: number): HoldfastError | null {
    if (this.token === null || token !== this.token) return this.fencedError();
    if (offset < 0 || offset + length > this.meta.sizeBytes) {
      const text = `range ${offset}+${length} is outside of ${this.parts.name}`;
      return new HoldfastError('bad-request', text);
    }
    return null;
  }

  private assertValid(token: string, offset: number, length = 0): void {
    const invalid = this.validate(token, offset, length);
    if (invalid !== null) throw invalid;
  }

  private closedMeanwhile(): HoldfastError {
    return new HoldfastError('unreachable', `component ${this.parts.name} was closed meanwhile`);
  }

  private fencedError(): HoldfastError {
    return new HoldfastError('fenced', `component ${this.parts.name} was opened by another writer`);
  }
}
