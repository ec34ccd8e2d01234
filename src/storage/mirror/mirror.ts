// One stripe of a disk with all its replicas (RAID 1). A write goes to every replica that is in sync or resyncing, and
// is acknowledged when all have it. A read comes from an in-sync replica, preferably the local one. The disk decides
// what to do about a faulty replica; until then, requests block.

import type { HoldfastError } from '../../model/errors.ts';
import { limits } from '../../model/limits.ts';
import type { Clock } from '../../ports/clock.ts';
import type { ProgressMeter } from '../api/progress.ts';
import { type ReadDone, type ZeroOptions } from '../block/block-device.ts';
import { HoleSkipper } from '../block/hole-skipper.ts';
import { RegionSet } from '../block/region-set.ts';
import { zeroRuns } from '../block/zero-runs.ts';
import { ClosedRegions } from './closed-regions.ts';
import { DirtyRegions } from './dirty-regions.ts';
import { emptyOnAll } from './empty-query.ts';
import { createRangeLocks } from './range-locks.ts';
import {
  type BadBlock,
  type ReadRepairContext,
  type ReadSources,
  readAndRepair,
} from './read-repair.ts';
import { isBlockError, type Replica } from './replica.ts';
import { type Range, ResyncPasses } from './resync-passes.ts';
import type { ResyncThrottle } from './resync-throttle.ts';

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

const usual: ReadSources = { also: [], first: null };

export class Mirror {
  readonly replicas: Replica[];
  private readonly locks = createRangeLocks();
  private readonly closed = new ClosedRegions();
  private readonly dirty: DirtyRegions;
  private readonly clock: Clock;
  private waitingReads: (() => void)[] = [];
  private readonly gate: Gate;
  private readonly canUnmap: boolean;
  private readonly mayBeEmpty: boolean;
  private readonly repairContext: ReadRepairContext;
  private clearing = false;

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
      readonly onBadBlock: ReadRepairContext['report'];
    },
  ) {
    this.replicas = replicas;
    this.clock = options.clock;
    this.dirty = new DirtyRegions(options.clock, options.onDirty);
    this.gate = options.gate;
    this.canUnmap = options.canUnmap;
    this.mayBeEmpty = options.mayBeEmpty ?? false;
    this.repairContext = {
      replicas,
      gate: this.gate,
      wait: (retry) => this.waitingReads.push(retry),
      mark: (offset, length) => this.mark(offset, length),
      report: options.onBadBlock,
    };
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

  read(offset: number, length: number, done: ReadDone): void {
    this.lockBlocks(offset, length, false, (release) => {
      this.readLocked(offset, length, usual, (bytes, bad) => {
        release();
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
    else this.emptyOn(this.withSource(null, []), offset, length, done);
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
    const holes = this.holesOn(() => this.withSource(replica, []));
    const step = (from: number) => {
      const region = regions.next(from);
      if (region === null) return;
      holes.skipRegions(regions, region, this.sizeBytes, (count) =>
        count > 0 ? step(region + count) : read(region),
      );
    };
    const read = (region: number) => {
      const { offset, length } = this.rangeOf(region);
      if (length === 0) return;
      this.lockBlocks(offset, length, false, (release) => {
        this.readLocked(offset, length, { also: [], first: replica }, () => {
          release();
          step(region + 1);
        });
      });
    };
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
    const holes = this.holesOn(() => this.targets());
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

  /** Marks these blocks as bad on every replica, because nobody knows what they should hold. */
  writeBad(offset: number, length: number, done: () => void): void {
    this.change(
      offset,
      length,
      (replica, landed) => replica.writeBad(offset, length, landed),
      done,
    );
  }

  flush(done: () => void): void {
    this.gate.pass(() => {
      this.toAll(this.targets(), (replica, landed) => replica.flush(landed), done);
    });
  }

  /** Adds regions in which the replicas may differ according to their write-intent bitmaps. */
  markDirty(regions: RegionSet): void {
    this.dirty.add(regions);
  }

  get isDirty(): boolean {
    return !this.dirty.isEmpty;
  }

  dirtyRegions(): RegionSet {
    return this.dirty.all();
  }

  /**
   * Makes the replicas equal and durable in regions where the last writer may have left them otherwise. The regions are
   * closed to requests at once, before the first request comes. Each one is opened when all replicas durably hold what
   * the in-sync replica holds.
   */
  reconcile(regions: RegionSet, targets: readonly Replica[], done: () => void): void {
    this.closed.close(regions);
    const left = regions.copy();
    // The regions are closed, and all replicas are flushed first. So what is empty on all of them is equal and durable.
    const holes = new HoleSkipper((offset, length, found) =>
      emptyOnAll({ gate: this.gate, dirty: this.dirty }, this.targets(), { offset, length }, found),
    );
    const step = (from: number) => {
      // There may be a hundred thousand regions, so those that a request waits for come first.
      const wanted = this.closed.wanted();
      const region = wanted ?? left.next(from);
      if (region === null || !targets.some(isBehind)) {
        // No region is left, or no target is behind any more: there is nothing more to copy.
        this.closed.openAll(regions);
        return done();
      }
      const next = (count: number) => step(wanted === null ? region + count : from);
      const copy = () =>
        this.copyRange(this.rangeOf(region), targets, true, () => {
          left.delete(region);
          this.closed.open(region);
          next(1);
        });
      if (wanted !== null) return copy();
      holes.skipRegions(left, region, this.sizeBytes, (count) => {
        if (count === 0) return copy();
        left.deleteRange(region, region + count);
        this.closed.openRange(region, region + count);
        next(count);
      });
    };
    // Flush every replica, not only the in-sync one: if that one fails, a target takes its place with what it holds by
    // then.
    this.toAll(
      this.targets(),
      (replica, landed) => replica.flush(landed),
      () => step(0),
    );
  }

  bytesOf(regions: RegionSet): number {
    const last = Math.ceil(this.sizeBytes / limits.regionBytes) - 1;
    const missing = regions.has(last) ? limits.regionBytes - this.rangeOf(last).length : 0;
    return regions.size * limits.regionBytes - missing;
  }

  /**
   * Brings a replica up to date, region by region, while requests continue. The replica holds everything durably when
   * `done` is called. An interrupted resync need not start over: on the way, the replica's write-intent bits are
   * cleared for copied regions whose bits are set on no other replica. Regions that are empty on both the source and
   * the replica count as copied.
   */
  resync(
    regions: RegionSet,
    target: Replica,
    how: {
      readonly isWanted: () => boolean;
      readonly throttle: ResyncThrottle;
      readonly meter: ProgressMeter;
      readonly keepEveryMs: number;
    },
    done: () => void,
  ): void {
    const { isWanted, throttle, meter, keepEveryMs } = how;
    const passes = new ResyncPasses(this.clock, regions, meter);
    const holes = this.holesOn(() => this.withSource(null, [target]));
    let copied = new RegionSet();
    let keptAtMs = this.clock.now();
    const keep = (then: () => void) =>
      target.flush(() => {
        if (!isWanted()) return;
        // Regions that were written to since have their bits set on all replicas, and keep them.
        copied.deleteAll(this.dirty.all());
        if (copied.size > 0) target.clearIntent(copied, true);
        copied = new RegionSet();
        keptAtMs = this.clock.now();
        then();
      });
    const step = (from: number) => {
      if (!isWanted()) return;
      const region = passes.next(from);
      if (region === null) return keep(() => passes.nextPass(() => step(0), done));
      if (this.clock.now() - keptAtMs >= keepEveryMs) return keep(() => step(from));
      passes.skip(holes, region, this.sizeBytes, (count) => {
        if (count === 0) return copy(region);
        copied.addRange(region, region + count);
        step(region + count);
      });
    };
    const copy = (region: number) => {
      throttle.next((ended) =>
        this.lockRegion(region, (release) =>
          passes.copy(
            region,
            this.rangeOf(region),
            (part, landed) => this.copyRange(part, [target], false, landed),
            (isOver) => {
              release();
              ended();
              if (isOver) copied.add(region);
              step(region + 1);
            },
          ),
        ),
      );
    };
    step(0);
  }

  /** Retries reads that found no replica to read from. Call this when a replica is ready again or has left the in-sync
   * set. */
  retryReads(): void {
    const waiting = this.waitingReads;
    this.waitingReads = [];
    for (const retry of waiting) retry();
  }

  /** Clears the write-intent bits of regions that had no write for `quietMs` and are durable on every replica. */
  clearQuiet(quietMs: number): void {
    if (this.clearing || !this.dirty.settleQuiet(quietMs)) return;
    if (!this.gate.isOpen() || !this.isHealthy()) return;
    const quiet = this.dirty.quietOnes();
    this.clearing = true;
    this.toAll(
      [...this.replicas],
      (replica, landed) => replica.flush(landed),
      () => this.clearFlushed(quiet),
    );
  }

  /** Flushes, and clears the bits of all regions that have no write in flight, where that is possible now. */
  checkpoint(done: () => void): void {
    // A clearing that is under way would take a region that becomes quiet now for flushed.
    if (this.clearing || !this.isHealthy() || !this.closed.isEmpty) return this.flush(done);
    this.dirty.settleQuiet(0);
    const quiet = this.dirty.quietOnes();
    this.clearing = true;
    this.flush(() => {
      this.clearFlushed(quiet);
      done();
    });
  }

  private clearFlushed(quiet: RegionSet): void {
    this.clearing = false;
    if (!this.isHealthy()) return;
    const regions = this.dirty.removeQuiet(quiet);
    if (regions.size > 0) for (const replica of this.replicas) replica.clearIntent(regions);
  }

  /** Whether every replica of the blueprint is in sync and answers. */
  isHealthy(): boolean {
    return this.replicas.every((replica) => replica.state === 'inSync' && replica.isReady);
  }

  /** Submits the same write to every replica that is not absent. */
  private change(
    offset: number,
    length: number,
    submit: (replica: Replica, landed: () => void, refused: () => void) => void,
    done: Written,
  ): void {
    this.lockBlocks(offset, length, true, (release) => {
      this.gate.pass(() => {
        const finished = this.mark(offset, length);
        const targets = this.targets();
        if (targets.length === 0 && !this.mayBeEmpty) {
          throw new Error('a mirror has no in-sync replica');
        }
        let isRefused = false;
        const submitTo = (replica: Replica, landed: () => void) =>
          submit(replica, landed, () => {
            isRefused = true;
            landed();
          });
        this.toAll(targets, submitTo, () => {
          // After a refusal the replicas may differ, because others may have taken the change. So `finished` is not
          // called, and the region stays dirty as if the write were still in flight.
          if (!isRefused) finished();
          release();
          done(isRefused);
        });
      });
    });
  }

  private targets(): Replica[] {
    return this.replicas.filter((replica) => replica.state !== 'absent');
  }

  /** The replica to read from: `first` if possible, or else the local one. Undefined: none can be read now. */
  private source(first: Replica | null): Replica | undefined {
    let best: Replica | undefined;
    for (const replica of this.replicas) {
      if (replica.state !== 'inSync' || !replica.isReady) continue;
      if (replica === first) return replica;
      if (best === undefined || (replica.isLocal && !best.isLocal)) best = replica;
    }
    return best;
  }

  /** The source and the other replicas; none at all if there is no source. */
  private withSource(first: Replica | null, others: readonly Replica[]): Replica[] {
    const source = this.source(first);
    return source === undefined ? [] : [source, ...others];
  }

  private holesOn(replicas: () => readonly Replica[]): HoleSkipper {
    return new HoleSkipper((offset, length, done) =>
      this.emptyOn(replicas(), offset, length, done),
    );
  }

  /** Closed regions are not known to be empty: their content is not decided yet. */
  private emptyOn(
    replicas: readonly Replica[],
    offset: number,
    length: number,
    done: (bytes: number) => void,
  ): void {
    const range = { offset, length: this.closed.openBytes(offset, length) };
    emptyOnAll({ gate: this.gate, dirty: this.dirty }, replicas, range, done);
  }

  private get sizeBytes(): number {
    return this.replicas[0]?.component.sizeBytes ?? 0;
  }

  private rangeOf(region: number): Range {
    const offset = region * limits.regionBytes;
    return { offset, length: Math.max(0, Math.min(limits.regionBytes, this.sizeBytes - offset)) };
  }

  private lockRegion(region: number, locked: (release: () => void) => void): void {
    const { offset, length } = this.rangeOf(region);
    this.lock(offset, length, true, locked);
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

  /** Copies whole blocks from an in-sync replica to the targets that are behind. The caller keeps requests out of them.
   * Calls back with those that could not be read. */
  private copyRange(
    range: Range,
    targets: readonly Replica[],
    durable: boolean,
    done: (unread: readonly Range[]) => void,
  ): void {
    const { offset, length } = range;
    const behind = () => targets.filter(isBehind);
    const before = behind();
    if (length === 0 || before.length === 0) return done([]);
    // Nobody has read anything of a region that is being reconciled, so blocks that a target holds are as good.
    this.readLocked(offset, length, { also: durable ? targets : [], first: null }, (bytes, bad) => {
      // A target that took the source's place meanwhile may hold something other than what was read from the source.
      if (before.some((replica) => replica.state === 'inSync')) {
        return this.copyRange(range, targets, durable, done);
      }
      // If the source fails, one of these replicas may become the in-sync one before it has the bytes.
      const written = behind();
      // Its device may then have refused some of the bytes, so the others have to get what it holds.
      const again = () => this.copyRange(range, targets, durable, done);
      const over = () =>
        written.some((replica) => replica.state === 'inSync') ? again() : done(bad);
      const flush = () => {
        const inSyncSet = written.filter((replica) => replica.state !== 'absent');
        if (durable) this.toAll(inSyncSet, (replica, landed) => replica.flush(landed), over);
        else over();
      };
      this.toAll(
        written,
        (replica, landed) => this.copyAround(replica, offset, bytes, bad, landed),
        flush,
      );
    });
  }

  /** Copies the bytes around bad blocks. A block that is bad in the source becomes bad in the target too, because what
   * the target holds there may be old. */
  private copyAround(
    replica: Replica,
    offset: number,
    bytes: Uint8Array,
    bad: readonly BadBlock[],
    done: () => void,
  ): void {
    if (bad.length === 0) return this.copyBytes(replica, offset, bytes, done);
    let missing = 1;
    const landed = () => {
      missing -= 1;
      if (missing === 0) done();
    };
    const copyUpTo = (from: number, to: number) => {
      if (from === to) return;
      missing += 1;
      this.copyBytes(replica, from, bytes.subarray(from - offset, to - offset), landed);
    };
    let from = offset;
    for (const block of bad) {
      copyUpTo(from, block.offset);
      missing += 1;
      replica.writeBad(block.offset, block.length, landed);
      from = block.offset + block.length;
    }
    copyUpTo(from, offset + bytes.length);
    landed();
  }

  /** Zeroes runs of zeros instead of writing them: where the source holds nothing, the target needs no space either. */
  private copyBytes(replica: Replica, offset: number, bytes: Uint8Array, done: () => void): void {
    const runs = zeroRuns(bytes, offset);
    let missing = runs.length;
    const landed = () => {
      missing -= 1;
      if (missing === 0) done();
    };
    for (const { at, length, isZero } of runs) {
      const options = { unmap: this.canUnmap, fua: false };
      // The replica may be the last one by now. Nothing waits for what the last replica's device refuses, so a refusal
      // ends it too.
      if (isZero) replica.zero(offset + at, length, options, landed, landed);
      else replica.write(offset + at, bytes.subarray(at, at + length), false, landed, landed);
    }
  }

  private toAll(
    replicas: readonly Replica[],
    submit: (replica: Replica, landed: () => void) => void,
    done: () => void,
  ): void {
    let missing = replicas.length;
    if (missing === 0) return done();
    const landed = () => {
      missing -= 1;
      if (missing === 0) done();
    };
    for (const replica of replicas) submit(replica, landed);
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
        if (this.gate.isOpen()) done(bytes, bad);
        else again();
      };
      if (source === undefined) {
        this.waitingReads.push(again);
        return;
      }
      source.read(offset, length, false, (error: HoldfastError | null, bytes) => {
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

/** Whether the replica is to have everything, but may not have it yet. */
function isBehind(replica: Replica): boolean {
  return replica.state !== 'absent' && replica.state !== 'inSync';
}
