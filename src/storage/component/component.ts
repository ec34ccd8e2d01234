// One component on this host: its checksummed data, its header (identity and fence) and its write-intent bitmap. It
// never returns bytes other than those that were written, and serves only the last writer to fence it. This file connects
// the parts, and passes each request to the one that handles it.

import type { HoldfastError } from '../../model/errors.ts';
import { inBlocks, limits } from '../../model/limits.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import type { Fence } from '../../model/record.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import { promised } from '../../ports/disk-calls.ts';
import { type Done, type ReadDone, type ZeroOptions } from '../block/block-device.ts';
import { pageSpanBytes, type Remains } from '../block/entries.ts';
import type { ComponentState, FenceResponse, Stamp, Versions } from '../block/messages.ts';
import { coveredBytes } from '../block/range-lists.ts';
import type { RegionSet } from '../block/region-set.ts';
import { AdmittedWrites } from './admitted-writes.ts';
import { type Assembly, assemble } from './assemble.ts';
import type { ReadTimeout } from './block-reads.ts';
import { PageCache } from './checksum-cache.ts';
import { ContentQueries } from './content-queries.ts';
import { componentError } from './errors.ts';
import { Fencing } from './fencing.ts';
import { Reservation } from './growth/reservation.ts';
import { Housekeeping } from './housekeeping.ts';
import { dataPath } from './layout.ts';
import type { ComponentMeta } from './meta.ts';
import { readAllPages } from './proof/convert.ts';
import { recheck } from './proof/recheck.ts';
import { type Adoption, ReadPath } from './read-path.ts';
import { Ring, type RingUse } from './ring/ring.ts';
import { RingedIo } from './ring/ringed-io.ts';
import { CacheWindow } from './scrub/cache-window.ts';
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

export class OpenComponent {
  readonly reservation: Reservation;
  readonly queries: ContentQueries;
  /** What `inspect` has found wrong with the files. */
  damage: HoldfastError | null = null;
  /** Damage that was dealt with, and that nobody has been told of yet. */
  mended: string | null = null;
  /** What was wrong with the files before this opening. The next `fence` reports it. */
  formerDamage: string | null = null;
  private readonly parts: ComponentParts;
  private readonly fencing: Fencing;
  private readonly admitted: AdmittedWrites;
  private readonly readPath: ReadPath;
  private readonly writePath: WritePath;
  private readonly ring: Ring;
  private readonly io: RingedIo;
  private readonly housekeeping: Housekeeping;
  private readonly cacheWindow: CacheWindow;
  private readonly writes = new WritesUnderWay();
  private readonly fences = new Mutex();

  constructor(parts: ComponentParts) {
    const { writes } = this;
    const fencing = (this.fencing = new Fencing(parts));
    const writePath = (this.writePath = new WritePath(parts));
    const onDrained = (): void => this.housekeeping.runIfIdle();
    const ring = (this.ring = new Ring({ ...parts, writePath, writes, onDrained }));
    const all = { ...parts, fencing, writePath, writes, ring };
    this.parts = parts;
    this.reservation = new Reservation(parts);
    this.cacheWindow = new CacheWindow(parts.data);
    this.queries = new ContentQueries(all);
    this.admitted = new AdmittedWrites(all);
    this.readPath = new ReadPath(all);
    this.io = new RingedIo(all);
    this.housekeeping = new Housekeeping(all);
  }

  /** See `Ring.onStep`. */
  watchDrains(onStep: Ring['onStep']): void {
    this.ring.onStep = onStep;
  }

  revokeToken(): void {
    this.fencing.token = null;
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
    return this.parts.inFlight.isIdle && !this.fencing.reading.isIdle;
  }

  get hasWriter(): boolean {
    return this.fencing.token !== null;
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

  /** The next flush or FUA write stores these. Format 1 ignores them. `ringUse`: as far as this host is concerned. */
  noteVersions(token: string, stamp: Partial<Stamp>, ringUse: RingUse = 'never'): void {
    if (token !== this.fencing.token || this.parts.logged === null) return;
    this.io.note(stamp);
    if (stamp.version === undefined) return;
    this.parts.intent.isMirrored = stamp.isMirrored === true;
    this.ring.use = stamp.isMirrored === true ? ringUse : 'never';
  }

  fence(fence: Fence): Promise<FenceResult> {
    return this.fences.run(() => this.applyFence(fence));
  }

  /** Fails with `bad-block` if a block is not what was written or cannot be read, and with `unsettled-block` if a crash
   * may be the reason that a block does not match its checksum. */
  read(token: string, offset: number, length: number, adopt: Adoption, done: ReadDone): void {
    const { readPath } = this;
    const invalid = this.fencing.validate(token, offset, length);
    if (invalid !== null || length === 0) return done(invalid, new Uint8Array(0));
    if (this.ring.isEmpty) return readPath.read(token, offset, length, adopt, done);
    this.io.read(
      { offset, length },
      (part, landed) => readPath.read(token, part.offset, part.length, adopt, landed),
      done,
    );
  }

  /** Finds out how many bytes at the start of the range are known to be empty. The scrub has no token, and passes null. */
  emptyBytes(
    token: string | null,
    offset: number,
    length: number,
    done: (error: HoldfastError | null, bytes: number) => void,
  ): void {
    const range = { offset, length };
    this.queries.survey(token, [range], true).then(
      (found) => done(null, coveredBytes(found, range)),
      (error: unknown) => done(componentError(error, this.parts.name), 0),
    );
  }

  /** Says when so little is unsynced that a write may begin. */
  get writeBack(): Pick<WriteBack, 'admit' | 'isNarrow'> {
    return this.parts.syncs.writeBack;
  }

  /** No two requests of a writer may touch the same block at once, unless both read. */
  write(token: string, offset: number, bytes: Uint8Array, fua: boolean, done: Done): void {
    const { length } = bytes;
    const finish = this.admitted.begin(token, offset, length, done);
    if (finish !== null) this.io.write({ offset, length, bytes, unmap: false, fua }, finish);
  }

  /** Marks whole blocks as bad, because no replica knows what they should hold. Reads then fail with `bad-block`.
   * `remains` are for a single block. */
  writeBad(token: string, offset: number, length: number, done: Done, remains: Remains = {}): void {
    const finish = this.admitted.begin(token, offset, length, done);
    const mark = (marked: WriteDone) => this.writePath.writeBad(offset, length, remains, marked);
    if (finish !== null) this.io.changeHome({ offset, length }, mark, finish);
  }

  zero(token: string, offset: number, length: number, options: ZeroOptions, done: Done): void {
    const { unmap, fua } = options;
    const finish = this.admitted.begin(token, offset, length, done, unmap ? 0 : length);
    if (finish !== null) this.io.write({ offset, length, bytes: null, unmap, fua }, finish);
  }

  /** Marks the range durably as being written, and changes no data. */
  mark(token: string, offset: number, length: number, done: Done): void {
    const finish = this.admitted.begin(token, offset, length, done, 0);
    if (finish !== null) this.parts.intent.set(offset, length, finish);
  }

  /** `isLast`: this is the last replica, so the flush succeeds even if the device rejects the checksums. */
  flush(token: string, done: Done, isLast = false): void {
    const { name, sums, syncs, inFlight } = this.parts;
    const invalid = this.fencing.validate(token);
    if (invalid !== null) return done(invalid);
    inFlight.began();
    const finish = (error: unknown) => {
      inFlight.ended();
      done(error === null ? null : componentError(error, name));
    };
    const flushed = sums.flushing();
    this.io.flush(isLast, (error, translate = componentError) => {
      if (error !== null) return finish(translate(error, name));
      flushed();
      this.housekeeping.onFlushed();
      syncs.settleLosses(finish);
    });
  }

  /** Every component of the layout has these regions durably. */
  clearIntent(token: string, regions: RegionSet): void {
    this.settle(token, regions, 'clear');
  }

  /** Every in-sync replica has these regions durably. */
  markEqual(token: string, regions: RegionSet): void {
    this.settle(token, regions, 'markEqual');
  }

  private settle(token: string, regions: RegionSet, how: 'clear' | 'markEqual'): void {
    const { intent, sums } = this.parts;
    if (token !== this.fencing.token) return;
    // Every replica has the data of these regions, so writes that failed there have been repeated since.
    this.admitted.forgetErrors(regions);
    // Elsewhere a checksum mismatch means corruption, not a torn write. So unsettled regions stay active.
    intent[how](sums.settledOf(regions));
    this.housekeeping.onSettled();
  }

  /** Checks the files. Rejects with `damaged`, or with the error of the device. */
  async inspect(): Promise<ComponentState> {
    const { disk, header, logged, blocks } = this.parts;
    // A ring's changes of the header would void the checks. And an idle component gets its space back.
    const found = this.damage ?? (await this.ring.without(() => recheck(disk, header, logged)));
    // A failed sync takes writes too, and is reported in its own way.
    if (blocks.isClosed || this.isSpent) throw this.fencing.closedMeanwhile();
    this.damage = found;
    if (found !== null) throw found;
    const proof = logged && { ...(this.io.versions as Versions), root: logged.summary.root };
    const { mended } = this;
    this.mended = null;
    return { proof, mended };
  }

  /** Reads all of the table, and syncs. The returned function gives the summary once the component is closed; null if the
   * table on the device may be another. */
  async summarise(token: string, onProgress: () => void): Promise<() => Summary | null> {
    const { sums, syncs, inFlight, table } = this.parts;
    await readAllPages(sums, inBlocks(this.meta.sizeBytes) / blockBytes, () => {
      this.fencing.assertValid(token);
      onProgress();
    });
    // Or the writer would wait for this while the component is closed.
    this.fencing.assertValid(token);
    inFlight.began();
    await promised((done) => syncs.syncAll(done, done)).finally(() => inFlight.ended());
    return () => (sums.isWrittenOut && !this.isSpent ? table.summary : null);
  }

  /** Returns the offsets of the blocks in a range (of whole blocks) that do not match their checksums or cannot be
   * read. Needs no token, and may be called at any time: blocks that are being written meanwhile are left out. */
  async verify(offset: number, length: number): Promise<number[]> {
    // A device that fails here fails the read, too.
    await this.cacheWindow.moveTo(offset).catch(() => undefined);
    const first = Math.floor(offset / blockBytes);
    const last = Math.floor((Math.min(offset + length, this.meta.sizeBytes) - 1) / blockBytes);
    return this.writes.untouched(() => this.parts.blocks.badOffsets(first, last));
  }

  /** `isKept`: the device works and the component will be opened again, so it is worth a sync. */
  async close(isKept = false): Promise<void> {
    const { header, data, table, intent, blocks, syncs, inFlight } = this.parts;
    this.fencing.token = null;
    this.reservation.close();
    syncs.writeBack.close();
    if (!inFlight.isIdle) await new Promise<void>((resolve) => inFlight.idle(resolve));
    await this.ring.close(isKept && !this.isSpent);
    this.housekeeping.close();
    blocks.isClosed = true;
    if (isKept && !this.isSpent) await syncs.saveIntent();
    await blocks.close();
    await Promise.all([table.close(), intent.close()]);
    await header.changes.idle();
    // The device may work again by now, and the next open learns of the loss only from the header.
    if (syncs.isLossUnrecorded) await syncs.recordLoss();
    await Promise.all([header.close(), data.close()]);
  }

  private async applyFence(fence: Fence): Promise<FenceResult> {
    const { disk, header, intent, sums } = this.parts;
    const token = await this.fencing.fence(fence, (isNewWriter) => {
      // A new writer did not issue the writes that failed.
      if (isNewWriter) this.admitted.forgetErrors();
      this.ring.use = 'never';
    });
    const { formerDamage } = this;
    this.formerDamage = null;
    return {
      response: {
        token,
        incarnation: disk.incarnation,
        mayHaveLost: header.mayHaveLost,
        isUnsettled: sums.isUnsettled,
        ...this.io.versions,
        ...(formerDamage !== null && { mended: formerDamage }),
      },
      regions: intent.marked(),
      active: intent.active(),
    };
  }
}
