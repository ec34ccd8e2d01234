// One component on this host: its data with checksums, its head (identity and fence) and its write-intent bitmap. It
// never returns bytes that are not what was written. It serves only the writer that took it last, with the newest
// fence. A take first waits for what older writers have in flight, so that nothing of theirs lands afterwards.

import { HoldfastError } from '../../model/errors.ts';
import { InFlight } from '../../model/in-flight.ts';
import { limits } from '../../model/limits.ts';
import { compareFences, type Fence } from '../../model/record.ts';
import type { DiskError, LocalDisk } from '../../ports/disk.ts';
import type { ZeroOptions } from '../block/block-device.ts';
import type { TakeAnswer } from '../block/messages.ts';
import type { RegionSet } from '../block/region-set.ts';
import { BlockChecksums, PageCache } from './block-checksums.ts';
import { BlockReads, type Patience } from './block-reads.ts';
import { CheckedBlocks, type Content } from './checked-blocks.ts';
import { componentError, syncFailed } from './errors.ts';
import { openComponentFiles } from './files.ts';
import { ComponentHead } from './header.ts';
import type { ComponentMeta } from './meta.ts';
import { ComponentSyncs } from './syncs.ts';

type Done = (error: HoldfastError | null) => void;

const { blockBytes } = limits;

export interface OpenComponent {
  readonly meta: ComponentMeta;
  take(fence: Fence): Promise<{ answer: TakeAnswer; regions: RegionSet }>;
  /**
   * Fails with `bad-block` if a block is not what was written or can not be read, and with `unsettled-block` if a crash
   * may be the reason that a block does not match its checksum. With `adopt`, such a block is taken as it is from now
   * on.
   */
  read(
    token: string,
    offset: number,
    length: number,
    adopt: boolean,
    done: (error: HoldfastError | null, bytes: Uint8Array) => void,
  ): void;
  /** No two requests of a writer may touch the same block at once, unless both read. */
  write(token: string, offset: number, bytes: Uint8Array, fua: boolean, done: Done): void;
  /** Marks whole blocks as bad, because no copy knows what they should hold. Reads then fail with `bad-block`. */
  writeBad(token: string, offset: number, length: number, done: Done): void;
  zero(token: string, offset: number, length: number, options: ZeroOptions, done: Done): void;
  /** `isLast`: no other copy could serve, so the flush goes on without checksums that the device does not take. */
  flush(token: string, done: Done, isLast?: boolean): void;
  /** `isSoon`: this becomes durable at once, not with the next bits that are set. */
  clearIntent(token: string, regions: RegionSet, isSoon?: boolean): void;
  /**
   * Returns the offsets of the blocks in a range (of whole blocks) that do not match their checksums or can not be
   * read. Needs no token, and may be called at any time: a write in flight may make a good block seem bad.
   */
  verify(offset: number, length: number): Promise<number[]>;
  readonly isTaken: boolean;
  /** One of the component's files takes no more changes. The component is of use again when it is opened anew, and then
   * reports `mayHaveLost`. */
  readonly isSpent: boolean;
  /** Whether requests are in flight. */
  readonly isBusy: boolean;
  /** Whether only reads are in flight. How long a device takes for these says nothing about its progress. */
  readonly isOnlyReading: boolean;
  close(): Promise<void>;
}

interface Change extends Content {
  /** Whether the space may be given back; only for zeros. */
  readonly unmap: boolean;
  readonly fua: boolean;
}

type Ending = (
  error: DiskError | null,
  explain?: (error: unknown, component: string) => HoldfastError,
) => void;

/** Rejects with DiskError `missing`, or with `store-damaged`. `newToken` must never repeat a token. `hasLost`: what was
 * not synced before this opening may be lost, though the machine has gone on. */
export async function openComponent(
  disk: LocalDisk,
  component: string,
  newToken: () => string,
  hasLost = false,
  cache = new PageCache(),
  patience: Patience | null = null,
): Promise<OpenComponent> {
  const files = await openComponentFiles(disk, component);
  const { data, intent } = files;
  const head = new ComponentHead(disk, files.head, files.meta, files.sequence);
  try {
    // The loss is noted durably, or whoever opens the component after this daemon would not know of it.
    if (hasLost || disk.doubts.has(component)) {
      await head.change({ incarnation: '' });
      disk.doubts.delete(component);
    }
    // After a failed sync, cached data would still be read, and be gone with the next loss of power. A device that was
    // given up and came back could not even note that a sync had failed.
    if (head.mayHaveLost) await data.dropCached();
  } catch (error) {
    await Promise.all([head.close(), data.close()]);
    throw error;
  }
  const { sizeBytes } = head.meta;
  const reads = new BlockReads(disk, data, blockBytes, patience);
  const sums = new BlockChecksums(data, sizeBytes, disk.crc32, reads, intent, cache);
  sums.unsettle(intent.regions());

  let token: string | null = null;
  /** By offset: errors of changes whose writer had given up waiting. The writer gets the error when it asks again, and
   * would otherwise never learn of it. */
  const unheardErrors = new Map<number, { readonly length: number; readonly error: DiskError }>();
  const inFlight = new InFlight();
  /** Writers' reads. A device may take minutes to refuse one, so nobody waits for them to close the component. */
  const reading = new InFlight();
  let takes: Promise<unknown> = Promise.resolve();
  const syncs = new ComponentSyncs({
    ...{ disk, head, data, intent, sums, inFlight },
    failed: () => {
      token = null;
    },
  });
  const blocks = new CheckedBlocks(head.meta, data, reads, sums, syncs);

  const fenced = () =>
    new HoldfastError('fenced', `component ${component} was taken by another writer`);

  function refusal(given: string, offset: number, length: number): HoldfastError | null {
    if (token === null || given !== token) return fenced();
    if (offset < 0 || offset + length > sizeBytes) {
      return new HoldfastError(
        'bad-request',
        `range ${offset}+${length} is outside of ${component}`,
      );
    }
    return null;
  }

  /** Begins a change. Returns the function that ends it with its result, or null if it must not begin; `done` was
   * called then. */
  function begin(given: string, offset: number, length: number, done: Done): Ending | null {
    const refused = refusal(given, offset, length);
    const unheard = unheardErrors.get(offset);
    if (refused !== null) done(refused);
    else if (length === 0) done(null);
    else if (unheard?.length === length) {
      unheardErrors.delete(offset);
      done(componentError(unheard.error, component));
    } else {
      inFlight.began();
      return (error, explain = componentError) => {
        inFlight.ended();
        if (error !== null && given !== token) unheardErrors.set(offset, { length, error });
        if (error?.kind === 'failed') syncs.doubt();
        done(error === null ? null : explain(error, component));
      };
    }
    return null;
  }

  /** Durably sets the write-intent bits of all regions of a range: from now on other copies may differ there. */
  function setBits(offset: number, length: number, done: (error: DiskError | null) => void): void {
    const { regionBytes } = limits;
    intent.set(
      Math.floor(offset / regionBytes),
      Math.floor((offset + length - 1) / regionBytes),
      done,
    );
  }

  /** Sets the write-intent bits durably, then writes data and checksums, which become durable with the next sync. */
  function change(given: string, request: Change, done: Done): void {
    const { offset, length } = request;
    const finish = begin(given, offset, length, done);
    if (finish === null) return;
    const synced = (error: DiskError | null) => finish(error, syncFailed);
    const end = offset + length;
    const first = Math.floor(offset / blockBytes);
    const last = Math.floor((end - 1) / blockBytes);
    const firstWhole = Math.ceil(offset / blockBytes);
    const lastWhole = Math.floor(end / blockBytes) - 1;
    const edges: number[] = [];
    if (first < firstWhole) edges.push(first);
    if (last > lastWhole && (last !== first || edges.length === 0)) edges.push(last);
    const held: Uint8Array[] = [];
    // No checksum is entered before all reads are done: a block whose checksum is entered and which is then not written
    // would count as rotten.
    const store = (loadError: DiskError | null) => {
      if (loadError !== null) return finish(loadError);
      const bad = sums.knownBad(firstWhole, lastWhole);
      for (const [index, edge] of edges.entries())
        blocks.putPart(edge, held[index] as Uint8Array, request);
      blocks.putWhole(firstWhole, lastWhole, request);
      for (const block of bad) sums.putBad(block, block);
      const landed = (error: DiskError | null) => {
        if (error !== null) {
          sums.lose(first, last);
          return finish(error);
        }
        reads.written(first * blockBytes, (last - first + 1) * blockBytes);
        syncs.wrote(request.unmap ? 0 : length);
        // The checksums are written out with the next flush. Until then the bit is set, so nothing rests on them.
        if (bad.length > 0) heal(bad);
        else if (request.fua) syncs.syncData(synced);
        else finish(null);
      };
      if (request.bytes !== null) data.write(offset, [request.bytes], landed);
      else if (request.unmap) data.discard(offset, length, landed);
      else data.write(offset, zeros(length), landed);
    };
    // Blocks that were known to be bad stay marked until their new data is durable; otherwise a crash could make their
    // old content count as good. Then the table must durably say that they are good before anybody relies on it.
    const heal = (bad: readonly number[]) => {
      syncs.syncData((syncError) => {
        if (syncError !== null) return synced(syncError);
        sums.load(firstWhole, lastWhole, (loadError) => {
          if (loadError !== null) return finish(loadError);
          for (const block of bad) blocks.putWhole(block, block, request);
          const refused = (error: DiskError) => {
            for (const block of bad) sums.putBad(block, block);
            finish(error);
          };
          syncs.syncAll(refused, synced);
        });
      });
    };
    const nextEdge = (index: number) => {
      const edge = edges[index];
      if (edge === undefined) return sums.load(first, last, store);
      blocks.readEdge(edge, (error, bytes) => {
        if (error !== null) return finish(error);
        held.push(bytes);
        nextEdge(index + 1);
      });
    };
    setBits(offset, length, (intentError) => {
      if (intentError !== null) finish(intentError);
      else if (edges.length === 0) sums.load(first, last, store);
      else nextEdge(0);
    });
  }

  async function take(fence: Fence): Promise<{ answer: TakeAnswer; regions: RegionSet }> {
    if (compareFences(fence, head.meta.fence) < 0) {
      throw new HoldfastError(
        'fenced',
        `component ${component} has taken the newer fence ${head.meta.fence.epoch}.${head.meta.fence.open}`,
      );
    }
    token = null; // from here on no request of an older writer begins
    if (!inFlight.isIdle) await new Promise<void>((resolve) => inFlight.idle(resolve));
    if (!reading.isIdle) await new Promise<void>((resolve) => reading.idle(resolve));
    // It may have been opened anew meanwhile, and the head belongs to its successor. No other writer needs to be the
    // reason, so this one asks again.
    if (blocks.isClosed) {
      throw new HoldfastError('unreachable', `component ${component} was closed meanwhile`);
    }
    // A new writer did not ask for the changes that failed.
    if (compareFences(fence, head.meta.fence) > 0) unheardErrors.clear();
    await head.change({ fence });
    token = newToken();
    return {
      answer: {
        token,
        incarnation: disk.incarnation,
        mayHaveLost: head.mayHaveLost,
        isUnsettled: sums.isUnsettled,
      },
      regions: intent.regions(),
    };
  }

  return {
    get meta() {
      return head.meta;
    },
    take(fence) {
      const result = takes.then(() => take(fence));
      takes = result.catch(() => undefined);
      return result;
    },
    read(given, offset, length, adopt, done) {
      const refused = refusal(given, offset, length);
      if (refused !== null) return done(refused, new Uint8Array(0));
      if (length === 0) return done(null, new Uint8Array(0));
      reading.began();
      const first = Math.floor(offset / blockBytes);
      const last = Math.floor((offset + length - 1) / blockBytes);
      blocks.read(first, last, (error, whole) => {
        reading.ended();
        if (blocks.isClosed) return done(fenced(), whole);
        if (error !== null) return done(componentError(error, component), whole);
        const from = offset - first * blockBytes;
        const bytes = length === whole.length ? whole : whole.subarray(from, from + length);
        done(blocks.mismatch(first, whole, adopt), bytes);
      });
    },
    write: (given, offset, bytes, fua, done) =>
      change(given, { offset, length: bytes.length, bytes, unmap: false, fua }, done),
    writeBad(given, offset, length, done) {
      const finish = begin(given, offset, length, done);
      const last = Math.floor((offset + length - 1) / blockBytes);
      if (finish === null) return;
      setBits(offset, length, (error) => {
        if (error !== null) finish(error);
        else blocks.giveUp(offset / blockBytes, last, finish);
      });
    },
    zero: (given, offset, length, { fua, unmap }, done) =>
      change(given, { offset, length, bytes: null, unmap, fua }, done),
    flush(given, done, isLast = false) {
      const refused = refusal(given, 0, 0);
      if (refused !== null) return done(refused);
      inFlight.began();
      const finish = (error: unknown) => {
        inFlight.ended();
        done(error === null ? null : componentError(error, component));
      };
      const flushed = sums.flushing();
      const synced = (error: DiskError | null) => {
        if (error !== null) return finish(syncFailed(error, component));
        flushed();
        syncs.settleLosses(finish);
      };
      // Acknowledged data has its space. A part of the checksum table may have none, or a bad place: its regions keep
      // their bits.
      const mayLackSums = ({ kind }: DiskError) => kind === 'full' || isLast;
      syncs.syncAll(
        (error) => (mayLackSums(error) ? syncs.syncData(synced) : finish(error)),
        synced,
      );
    },
    clearIntent(given, regions, isSoon = false) {
      if (refusal(given, 0, 0) !== null) return;
      // Every copy has what was written there, so changes that failed there before have been done since.
      for (const offset of unheardErrors.keys())
        if (regions.has(Math.floor(offset / limits.regionBytes))) unheardErrors.delete(offset);
      // Where a bit is clear, a block that does not match is bad, not left so by a crash. So unsettled regions keep
      // their bits.
      intent.clear(sums.settledOf(regions));
      if (isSoon) intent.writeOut();
    },
    verify(offset, length) {
      const first = Math.floor(offset / blockBytes);
      const last = Math.floor((Math.min(offset + length, sizeBytes) - 1) / blockBytes);
      return blocks.badOffsets(first, last);
    },
    get isBusy() {
      return !inFlight.isIdle || !reading.isIdle;
    },
    get isOnlyReading() {
      return inFlight.isIdle && !reading.isIdle;
    },
    get isTaken() {
      return token !== null;
    },
    get isSpent() {
      return data.isSpent || head.isSpent;
    },
    async close() {
      token = null;
      if (!inFlight.isIdle) await new Promise<void>((resolve) => inFlight.idle(resolve));
      await blocks.close();
      await head.settled;
      // The device may work again by now, and whoever opens the component next learns of the loss only from the head.
      if (syncs.isLossUntold) await syncs.tellLoss();
      await Promise.all([head.close(), data.close()]);
    },
  };
}

const zeroChunk = new Uint8Array(64 * 1024);

function zeros(length: number): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  for (let left = length; left > 0; left -= zeroChunk.length) {
    chunks.push(left >= zeroChunk.length ? zeroChunk : zeroChunk.subarray(0, left));
  }
  return chunks;
}
