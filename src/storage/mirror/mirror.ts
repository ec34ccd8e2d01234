// One stripe of a disk with all its replicas (RAID 1). A write goes to every replica that is in sync or resyncing, and
// is acknowledged when all have it. A read comes from the nearest in-sync replica. The disk decides
// what to do about a faulty replica; until then, requests block.

import type { HoldfastError } from '../../model/errors.ts';
import { limits } from '../../model/limits.ts';
import type { Clock } from '../../ports/clock.ts';
import { type ReadDone, type ZeroOptions } from '../block/block-device.ts';
import { DataWalk } from '../block/data-walk.ts';
import type { Remains } from '../block/entries.ts';
import { HoleSkipper } from '../block/hole-skipper.ts';
import type { Range } from '../block/piece-map.ts';
import { cutAt, type Survey, spanOf } from '../block/range-lists.ts';
import type { RegionSet } from '../block/region-set.ts';
import { type AcceptSource, type AsWritten, acceptRange, healRange } from './accept.ts';
import { BadBlockQuery, healBlock, type PartialSources } from './bad-blocks.ts';
import { ClosedRegions } from './closed-regions.ts';
import { Reconciliation, type ReconciliationOptions } from './copy/reconciliation.ts';
import { type ResyncOptions, resync } from './copy/replica-resync.ts';
import { type Uses, usesOf } from './copy/resources.ts';
import type { Stripe } from './copy/stripe.ts';
import { DirtyRegions } from './dirty-regions.ts';
import { type DivergenceOptions, findDivergence } from './divergence.ts';
import { emptyOnAll, surveyAll } from './empty-query.ts';
import { GroupFlush } from './group-flush.ts';
import { HoleAhead } from './hole-ahead.ts';
import { IntentClearing } from './intent-clearing.ts';
import { hasEdges, readEdges } from './partial/edges.ts';
import type { Edges, PartialCopy, WriteTarget } from './partial/partial-copy.ts';
import { createRangeLocks } from './range-locks.ts';
import {
  type BadBlock,
  type ReadRepairContext,
  type ReadSources,
  readAndRepair,
} from './read-repair.ts';
import type { Replica } from './replica.ts';
import { isBlockError } from './replica-errors.ts';
import { flushAll, toAll } from './to-all.ts';
import { StripeVersions } from './versions.ts';

/** Lets requests through while the lease is valid. */
export interface Gate {
  isOpen(): boolean;
  /** Calls `proceed` once the gate is open, at once if it already is. */
  pass(proceed: () => void): void;
}

/** The most bytes that one message zeroes. Unmapping is quick, but writing zeros takes as long as any write, and a
 * component that does not answer in time is evicted. */
export const zeroPieceBytes = { unmapped: 64 * 1024 * 1024, written: 4 * 1024 * 1024 } as const;

/** `isRefused`: the device of the last replica rejected the write, so it has to be submitted again. */
export type Written = (isRefused: boolean) => void;

/** `source`: the replica that a read would use. `all`: every replica that a write would go to. */
export type EmptyScope = 'source' | 'all';

const defaultSources: ReadSources = { also: [], first: null };
const noPartials: PartialSources = { isEmpty: () => true, at: async () => [] };

export class Mirror {
  readonly replicas: Replica[];
  /** Gets every write beside the replicas. */
  partial: PartialCopy | null = null;
  readonly versions = new StripeVersions(() =>
    this.partial === null ? this.replicas : [...this.replicas, this.partial.replica],
  );
  readonly stripe: Stripe;
  private heldWrites: (() => void)[] | null = null;
  private readonly locks = createRangeLocks();
  private readonly closed = new ClosedRegions();
  private readonly dirty: DirtyRegions;
  private waitingReads: (() => void)[] = [];
  private readonly gate: Gate;
  private readonly canUnmap: boolean;
  private readonly mayBeEmpty: boolean;
  private readonly onReadable: (offset: number, length: number) => void;
  private readonly repairContext: ReadRepairContext;
  private readonly flushes = new GroupFlush((done) =>
    this.gate.pass(() => flushAll(this.flushTargets(), done)),
  );
  private readonly clearing: IntentClearing;
  private readonly holeAhead: HoleAhead;

  constructor(
    replicas: Replica[],
    options: {
      readonly clock: Clock;
      readonly gate: Gate;
      /** Zeroed space may be deallocated. */
      readonly canUnmap: boolean;
      /** The stripe may be left without replicas: its layout may be aborted, and then nobody needs what is written to
       * it. */
      readonly mayBeEmpty?: boolean;
      /** Called when the first region becomes dirty, so that there is something to clear later. */
      readonly onDirty: () => void;
      /** Whether a replica outside the layout still needs the marks. */
      readonly keepsMarks?: () => boolean;
      readonly partials?: PartialSources;
      readonly onBadBlock: ReadRepairContext['report'];
      /** Called, under the range lock, for each range that has been read or written without an error. */
      readonly onReadable?: Mirror['onReadable'];
    },
  ) {
    this.replicas = replicas;
    this.dirty = new DirtyRegions(options.clock, options.onDirty);
    this.gate = options.gate;
    this.canUnmap = options.canUnmap;
    this.mayBeEmpty = options.mayBeEmpty ?? false;
    this.onReadable = options.onReadable ?? (() => {});
    const partials = options.partials ?? noPartials;
    this.repairContext = {
      replicas,
      partials,
      gate: this.gate,
      wait: (retry) => this.waitingReads.push(retry),
      mark: (offset, length) => this.mark(offset, length),
      report: options.onBadBlock,
    };
    this.stripe = {
      replicas,
      clock: options.clock,
      gate: this.gate,
      dirty: this.dirty,
      closed: this.closed,
      canUnmap: this.canUnmap,
      hasPartials: () => !partials.isEmpty(),
      partial: () => this.partial,
      sizeBytes: () => this.sizeBytes,
      source: () => this.source(null),
      read: ({ offset, length }, sources, done) => this.readLocked(offset, length, sources, done),
      heal: (offset, proven) => this.healLocked(offset, proven),
      lock: ({ offset, length }, locked) => this.lockBlocks(offset, length, true, locked),
      emptyOnBoth: (replica, { offset, length }, done) =>
        this.emptyOn(this.withSource(null, [replica]), offset, length, done),
      surveyBoth: (replica, ranges, done) =>
        this.surveyOn(this.withSource(null, [replica]), ranges, done),
    };
    this.clearing = new IntentClearing(this.stripe, options.keepsMarks, () => this.partial);
    this.holeAhead = new HoleAhead(this.stripe, (offset, length, done) =>
      this.emptyOn(this.withSource(null, []), offset, length, done),
    );
  }

  replace(old: Replica, added: Replica): void {
    this.replicas[this.replicas.indexOf(old)] = added;
  }

  add(replica: Replica): void {
    this.replicas.push(replica);
  }

  remove(replica: Replica): void {
    this.replicas.splice(this.replicas.indexOf(replica), 1);
  }

  /** Lets no further write begin, until the returned function is called. */
  holdWrites(): () => void {
    const held: (() => void)[] = [];
    this.heldWrites = held;
    return () => {
      this.heldWrites = null;
      for (const resume of held) resume();
    };
  }

  read(offset: number, length: number, done: ReadDone): void {
    const behind = this.partial?.behind;
    if (behind !== undefined && behind.openBytes(offset, length) < length)
      return behind.pass(offset, length, () => this.read(offset, length, done));
    this.lockBlocks(offset, length, false, (release) => {
      this.readLocked(offset, length, defaultSources, (bytes, bad) => {
        release();
        const again = () => this.read(offset, length, done);
        if (bad.length === 0 && this.partial?.skipped.copy(offset, length, again) === true) return;
        done(bad[0]?.error ?? null, bytes);
      });
    });
  }

  /** Calls back with the number of bytes at the start of the range that are known to be empty. */
  emptyBytes(
    offset: number,
    length: number,
    scope: EmptyScope,
    done: (bytes: number) => void,
  ): void {
    if (scope === 'all') this.emptyOn(this.targets(), offset, length, done);
    else this.holeAhead.emptyBytes(offset, length, done);
  }

  /** Finds the blocks of the range that may have data, on the replica that would be read. */
  survey(range: Range, done: (survey: Survey) => void): void {
    this.surveyOn(this.withSource(null, []), [range], done);
  }

  /** Checks a block of this replica that was reported as bad, and replaces it from another replica if it is. The block
   * is locked, so no write in flight can make a good block look bad. */
  verify(replica: Replica, offset: number): void {
    const { blockBytes } = limits;
    const { sizeBytes } = replica.component;
    if (
      replica.state !== 'inSync' ||
      offset < 0 ||
      offset >= sizeBytes ||
      offset % blockBytes !== 0
    ) {
      return;
    }
    this.lockBlocks(offset, blockBytes, false, (release) => {
      const length = Math.min(blockBytes, sizeBytes - offset);
      const range = { offset, length, sizeBytes };
      readAndRepair(this.repairContext, range, { also: [], first: replica }, release);
    });
  }

  /** Reads the regions, from `replica` if possible: a crash of its host may have left blocks that do not match their
   * checksums. The read finds out what these blocks should hold before anything clears the write-intent bits. */
  settle(regions: RegionSet, replica: Replica | null): void {
    const walk = new DataWalk((ranges, done) =>
      this.surveyOn(this.withSource(replica, []), ranges, done),
    );
    const step = (from: number) => {
      const region = regions.next(from, Math.ceil(this.sizeBytes / limits.regionBytes));
      if (region === null) return;
      walk.step(regions, region, this.sizeBytes, (count, used) =>
        count > 0 ? step(region + count) : toAll(used, read, () => step(region + 1)),
      );
    };
    const read = ({ offset, length }: Range, done: () => void) =>
      this.lockBlocks(offset, length, false, (release) => {
        this.readLocked(offset, length, { also: [], first: replica }, () => {
          release();
          done();
        });
      });
    step(0);
  }

  write(offset: number, bytes: Uint8Array, fua: boolean, done: Written): void {
    this.change(
      offset,
      bytes.length,
      (replica, landed, refused) => replica.write(offset, bytes, fua, landed, refused),
      done,
    );
  }

  /** Zeroes the range piece by piece. Each piece is handled like a write, so all replicas zero the same bytes. What
   * is to be unmapped and is empty on every replica is skipped. */
  zero(offset: number, length: number, options: ZeroOptions, done: Written): void {
    const unmap = options.unmap && this.canUnmap;
    const most = unmap ? zeroPieceBytes.unmapped : zeroPieceBytes.written;
    const holes = new HoleSkipper((...query) => this.emptyOn(this.targets(), ...query));
    const end = offset + length;
    // Unless one piece is all of the range, a flush at the end makes it durable. A hole may not be durable either.
    let needsFlush = options.fua;
    const step = (at: number) => {
      if (at === end) return needsFlush ? this.flush(() => done(false)) : done(false);
      if (!unmap) return zeroPiece(at);
      holes.skip(at, end - at, (bytes) => (bytes > 0 ? step(at + bytes) : zeroPiece(at)));
    };
    const zeroPiece = (at: number) => {
      const piece = Math.min(most, end - at);
      const piecewise = { unmap, fua: options.fua && piece === length };
      if (piecewise.fua) needsFlush = false;
      this.change(
        at,
        piece,
        (replica, landed, refused) => replica.zero(at, piece, piecewise, landed, refused),
        (isRefused) => (isRefused ? done(true) : step(at + piece)),
      );
    };
    step(offset);
  }

  /** Marks this block as bad on every replica, because nobody knows what it should hold. */
  writeBad(offset: number, length: number, remains: Remains, done: () => void): void {
    this.change(
      offset,
      length,
      (replica, landed) => replica.writeBad(offset, length, landed, remains),
      done,
      true,
    );
  }

  flush(done: () => void): void {
    this.flushes.request(done);
  }

  /** Adds regions that a replica has marked. `active`: those in which the in-sync replicas may differ. */
  markDirty(regions: RegionSet, active = regions): void {
    this.dirty.add(regions, active);
  }

  /** The devices and links that its reads and writes use now. */
  get uses(): Uses {
    const partial = this.partial === null ? [] : [this.partial.replica];
    return usesOf(this.source(null), [...this.targets(), ...partial]);
  }

  get isDirty(): boolean {
    return !this.dirty.isEmpty;
  }

  dirtyRegions(): RegionSet {
    return this.dirty.all();
  }

  activeRegions(): RegionSet {
    return this.dirty.active();
  }

  /** See `Reconciliation`. */
  reconcile(
    regions: RegionSet,
    inSyncSet: readonly Replica[],
    options: ReconciliationOptions,
    done: () => void,
  ): void {
    this.versions.advance();
    new Reconciliation(this.stripe, regions, inSyncSet, options, done).begin();
  }

  /** See `resync`. */
  resync(regions: RegionSet, target: Replica, options: ResyncOptions, done: () => void): void {
    this.versions.advance();
    resync(this.stripe, target, regions, options, done);
  }

  /** See `acceptRange`. */
  accept(source: AcceptSource, range: Range, asWritten?: AsWritten): Promise<void> {
    this.versions.advance();
    return acceptRange(this.stripe, source, range, () => this.partial, asWritten);
  }

  /** See `healRange`. */
  heal(offset: number, bytes: Uint8Array): Promise<number> {
    return healRange(this.stripe, offset, bytes);
  }

  /** What is left of a bad block, which the caller keeps writes out of. Null: a replica has not answered. */
  async remains(block: Range): Promise<Remains | null> {
    const query = new BadBlockQuery(this.replicas);
    const remains = await query.remains(block);
    return query.isIncomplete ? null : remains;
  }

  /** See `findDivergence`. */
  findDivergence(options: DivergenceOptions): Promise<boolean> {
    return findDivergence(this.stripe, (replica, offset) => this.verify(replica, offset), options);
  }

  /** A replica has joined the in-sync set. What was copied to it is active there until it is told otherwise. */
  onJoined(): void {
    this.dirty.reactivate();
    this.clearing.begin(0);
  }

  /** Retries reads that found no replica to read from. Call this when a replica is ready again or has left the in-sync
   * set. */
  retryReads(): void {
    const waiting = this.waitingReads;
    this.waitingReads = [];
    for (const retry of waiting) retry();
  }

  /** See `IntentClearing`. */
  clearQuiet(quietMs: number): void {
    this.clearing.begin(quietMs);
  }

  /** Flushes, and leaves no region active that has no write in flight, where that is possible now. */
  checkpoint(done: () => void): void {
    const { clearing } = this;
    if (clearing.begin(0, done)) return;
    const wasUnderWay = clearing.isUnderWay;
    this.flush(() => void ((wasUnderWay && clearing.begin(0, done)) || done()));
  }

  /** A checkpoint that only saves the next writer time, and so is left out if a replica does not answer. */
  close(done: () => void): void {
    if (this.dirty.hasActive && this.clearing.isPossible) this.checkpoint(done);
    else done();
  }

  /** Submits the same write to every replica that is not absent. */
  private change(
    offset: number,
    length: number,
    submit: (replica: WriteTarget, landed: () => void, refused: () => void) => void,
    done: Written,
    isBad = false,
  ): void {
    this.lockBlocks(offset, length, true, (release) => {
      this.whenWritable(offset, length, null, (partial) => {
        const finished = this.mark(offset, length);
        this.versions.advance();
        const targets: WriteTarget[] = this.targets();
        if (targets.length === 0 && !this.mayBeEmpty) {
          throw new Error('a mirror has no in-sync replica');
        }
        if (partial !== null) targets.push(partial);
        let isRefused = false;
        const submitTo = (replica: WriteTarget, landed: () => void) =>
          submit(replica, landed, () => {
            isRefused = true;
            landed();
          });
        toAll(targets, submitTo, () => {
          // After a refusal the replicas may differ, because others may have taken the change. So `finished` is not
          // called, and the region stays dirty as if the write were still in flight.
          if (!isRefused) finished();
          if (!isRefused && !isBad) this.onReadable(offset, length);
          this.versions.advance();
          release();
          this.flushes.wrote();
          done(isRefused);
        });
      });
    });
  }

  /** Calls `proceed` with the partial replica, if there is one, in the step in which a change may be submitted. */
  private whenWritable(
    offset: number,
    length: number,
    edges: Edges | null,
    proceed: (partial: WriteTarget | null) => void,
  ): void {
    this.gate.pass(() => {
      const { partial, heldWrites } = this;
      if (heldWrites !== null)
        heldWrites.push(() => this.whenWritable(offset, length, edges, proceed));
      else if (partial === null || !hasEdges(offset, length)) proceed(partial);
      else if (edges !== null) proceed(partial.withEdges(edges));
      else
        readEdges(this.stripe, { offset, length }, (read) =>
          this.whenWritable(offset, length, read, proceed),
        );
    });
  }

  private flushTargets(): (Replica | PartialCopy)[] {
    const { partial } = this;
    const replicas = this.replicas.filter(takesPartInFlushes);
    const isCounted = partial !== null && takesPartInFlushes(partial.replica);
    return isCounted ? [...replicas, partial] : replicas;
  }

  private async healLocked(offset: number, proven: Required<Remains>): Promise<boolean> {
    const inSync = this.replicas.filter(({ state }) => state === 'inSync');
    const hosts = inSync.map(({ component }) => component.host);
    const isHealed = await healBlock(this.repairContext, offset, proven);
    if (isHealed) this.repairContext.report(offset, hosts, null);
    return isHealed;
  }

  private targets(): Replica[] {
    return this.replicas.filter((replica) => replica.state !== 'absent');
  }

  /** The replica to read from: `first` if possible, or else the nearest. Undefined: none can be read now. */
  private source(first: Replica | null): Replica | undefined {
    let best: Replica | undefined;
    for (const replica of this.replicas) {
      if (replica.state !== 'inSync' || !replica.isReady) continue;
      if (replica === first) return replica;
      if (best === undefined || replica.distance < best.distance) best = replica;
    }
    return best;
  }

  /** The source and the other replicas; none at all if there is no source. */
  private withSource(first: Replica | null, others: readonly Replica[]): Replica[] {
    const source = this.source(first);
    return source === undefined ? [] : [source, ...others];
  }

  private emptyOn(
    replicas: readonly Replica[],
    offset: number,
    length: number,
    done: (bytes: number) => void,
  ): void {
    emptyOnAll(this.stripe, replicas, { offset, length: this.openBytes(offset, length) }, done);
  }

  private surveyOn(
    replicas: readonly Replica[],
    ranges: readonly Range[],
    done: (survey: Survey) => void,
  ): void {
    const { offset, length } = spanOf(ranges);
    surveyAll(this.stripe, replicas, cutAt(ranges, offset + this.openBytes(offset, length)), done);
  }

  /** Closed regions are not known to be empty: their content is not decided yet. */
  private openBytes(offset: number, length: number): number {
    return this.closed.openBytes(offset, this.partial?.behind.openBytes(offset, length) ?? length);
  }

  private get sizeBytes(): number {
    return this.replicas[0]?.component.sizeBytes ?? 0;
  }

  /** Locks whole blocks, because a part of a block cannot be read or written without the rest of it. */
  private lockBlocks(
    offset: number,
    length: number,
    exclusive: boolean,
    locked: (release: () => void) => void,
  ): void {
    const from = offset - (offset % limits.blockBytes);
    const end = Math.ceil((offset + length) / limits.blockBytes) * limits.blockBytes;
    this.lock(from, end - from, exclusive, locked);
  }

  private lock(
    offset: number,
    length: number,
    exclusive: boolean,
    locked: (release: () => void) => void,
  ): void {
    const granted = this.closed.isEmpty ? locked : this.onceOpen(offset, length, locked);
    this.locks.acquire(offset, length, exclusive, granted);
  }

  /** Waits for closed regions only once the range lock is granted, so that requests stay in their order of arrival. */
  private onceOpen(
    offset: number,
    length: number,
    locked: (release: () => void) => void,
  ): (release: () => void) => void {
    return (release) => this.closed.pass(offset, length, () => locked(release));
  }

  private readLocked(
    offset: number,
    length: number,
    sources: ReadSources,
    done: (bytes: Uint8Array, bad: readonly BadBlock[]) => void,
  ): void {
    this.gate.pass(() => {
      const source = this.source(sources.first);
      const again = () => this.readLocked(offset, length, sources, done);
      // The data is valid only if the lease still holds: otherwise another writer may have written since, without
      // this replica.
      const found = (bytes: Uint8Array, bad: readonly BadBlock[]) => {
        if (!this.gate.isOpen()) return again();
        let from = offset;
        for (const block of bad) {
          this.onReadable(from, block.offset - from);
          from = block.offset + block.length;
        }
        this.onReadable(from, offset + length - from);
        done(bytes, bad);
      };
      if (source === undefined) {
        this.waitingReads.push(again);
        return;
      }
      const kind = sources.flags ?? 'plain';
      source.read(offset, length, kind, (error: HoldfastError | null, bytes) => {
        if (error !== null && isBlockError(error)) {
          const range = { offset, length, sizeBytes: source.component.sizeBytes };
          readAndRepair(this.repairContext, range, sources, found);
        } else if (error !== null || source.state !== 'inSync') again();
        else found(bytes, []);
      });
    });
  }

  private mark(offset: number, length: number): () => void {
    const first = Math.floor(offset / limits.regionBytes);
    const last = Math.floor((offset + Math.max(1, length) - 1) / limits.regionBytes);
    return this.dirty.write(first, last);
  }
}

function takesPartInFlushes({ facts }: Replica): boolean {
  return !facts.isCatchingUp;
}
