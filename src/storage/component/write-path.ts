// The write path of one component. A write first sets its write-intent bits durably, then reads any block that it
// covers only in part, updates the checksums in memory, and writes the data. Data and checksums become durable with the
// next sync. The caller has checked the writer's token and the range.

import type { HoldfastError } from '../../model/errors.ts';
import { limits } from '../../model/limits.ts';
import { afterAll } from '../../model/primitives/after-all.ts';
import { releaseBuffer } from '../../ports/buffers.ts';
import type { DiskError, Done, FileRange } from '../../ports/disk.ts';
import type { Remains } from '../block/entries.ts';
import type { Assembly } from './assemble.ts';
import type { Content } from './checked-blocks.ts';
import { syncFailed } from './errors.ts';

const { blockBytes } = limits;
const none: readonly never[] = [];
const maxAloneBytes = 16 * 1024;

export interface WriteRequest extends Content {
  /** Whether the space may be deallocated; only for zeros. */
  readonly unmap: boolean;
  readonly fua: boolean;
}

/** Completes a write. `translate` turns the device's error into the one that the writer gets. */
export type WriteDone = (
  error: DiskError | null,
  translate?: (error: unknown, component: string) => HoldfastError,
) => void;

type WritePathParts = Omit<Assembly, 'table' | 'inFlight' | 'ringFile'>;

export class WritePath {
  private readonly parts: WritePathParts;

  constructor(parts: WritePathParts) {
    this.parts = parts;
  }

  write(request: WriteRequest, done: WriteDone): void {
    const { sums, blocks } = this.parts;
    const first = firstBlock(request);
    const last = lastBlock(request);
    if (request.offset % blockBytes === 0 && request.length % blockBytes === 0) {
      return this.writeAligned(request, done);
    }
    const edges: number[] = [];
    if (first < firstWholeBlock(request)) edges.push(first);
    if (last > lastWholeBlock(request) && (last !== first || edges.length === 0)) edges.push(last);
    const edgeBytes: Uint8Array[] = [];
    const store = (error: DiskError | null) => {
      if (error !== null) done(error);
      else this.store(request, edges, edgeBytes, done);
    };
    // All reads come before the first checksum update: a block whose checksum is updated and whose data is then not
    // written would look corrupt.
    const readEdges = (error: DiskError | null) => {
      if (error !== null) return done(error);
      const edge = edges[edgeBytes.length];
      if (edge === undefined) return sums.load(first, last, store);
      blocks.readEdge(edge, (readError, bytes) => {
        edgeBytes.push(bytes);
        readEdges(readError);
      });
    };
    this.parts.intent.set(request.offset, request.length, readEdges);
  }

  /** The usual case: there is no block to read first. */
  private writeAligned(request: WriteRequest, done: WriteDone): void {
    let isLoaded = false;
    const next = (error: DiskError | null): void => {
      if (error !== null) return done(error);
      if (isLoaded) return this.store(request, none, none, done);
      isLoaded = true;
      this.parts.sums.load(firstBlock(request), lastBlock(request), next);
    };
    this.parts.intent.set(request.offset, request.length, next);
    // The checksums are read while the write waits for its mark. An error shows again when they are needed.
    if (!isLoaded) this.parts.sums.load(firstBlock(request), lastBlock(request), () => {});
  }

  /** For whole blocks whose marks are durable. */
  writeMarked(request: WriteRequest, done: WriteDone): void {
    this.parts.sums.load(firstBlock(request), lastBlock(request), (error) =>
      error === null ? this.store(request, none, none, done) : done(error),
    );
  }

  /** Marks whole blocks as bad. The mark is durable before `bytes` are written, so they never pass for a torn write. */
  writeBad(offset: number, length: number, { bytes, entry }: Remains, done: WriteDone): void {
    const { intent, blocks, badList, data, reads, syncs, logged } = this.parts;
    const first = offset / blockBytes;
    const last = Math.floor((offset + length - 1) / blockBytes);
    const marked = (error: DiskError | null): void => {
      if (error !== null || bytes === undefined) return done(error);
      data.write(offset, [bytes], (failure) => {
        if (failure !== null) return done(failure);
        reads.written(offset, blockBytes);
        syncs.wrote(offset, length);
        done(null);
      });
    };
    const mark = (isListed: boolean): void =>
      intent.set(offset, length, (error) => {
        if (error !== null) done(error);
        else blocks.markBad(first, last, marked, isListed ? entry : undefined);
      });
    if (entry === undefined || logged === null) mark(false);
    else badList.add(first).then(mark, done);
  }

  /**
   * Updates the checksums and writes the data. `edges` are the partly covered blocks, `edgeBytes` their old content.
   */
  private store(
    request: WriteRequest,
    edges: readonly number[],
    edgeBytes: readonly Uint8Array[],
    done: WriteDone,
  ): void {
    const { data, reads, sums, syncs, blocks, logged } = this.parts;
    const { offset, length } = request;
    const firstWhole = firstWholeBlock(request);
    const lastWhole = lastWholeBlock(request);
    const bad = sums.knownBad(firstWhole, lastWhole);
    const keepBad = bad.length === 0 ? null : this.keeperOf(bad);
    const isAlone =
      request.bytes !== null && length <= maxAloneBytes && sums.isRegionBlank(firstBlock(request));
    const isScattered =
      request.bytes !== null && sums.isScattered(firstBlock(request), lastBlock(request));
    for (let index = 0; index < edges.length; index += 1) {
      const held = edgeBytes[index] as Uint8Array;
      blocks.putPart(edges[index] as number, held, request);
      releaseBuffer(held);
    }
    blocks.putWhole(firstWhole, lastWhole, request);
    keepBad?.();
    // Nothing relies on the checksums while the region is active, so format 1 leaves them to the next flush. The log takes
    // them if it can, with the version that tells a replica which has lost the write from one which has it.
    const isLogged = request.fua && logged !== null && bad.length === 0;
    const finish = request.fua ? this.thenSync(isLogged, done) : done;
    const written = (error: DiskError | null) => {
      const first = firstBlock(request);
      const last = lastBlock(request);
      if (error !== null) {
        sums.lose(first, last);
        return finish(error);
      }
      reads.written(first * blockBytes, (last - first + 1) * blockBytes);
      if (isAlone) data.wroteAlone?.({ offset, length });
      if (isScattered) data.wroteScattered?.(this.regionAround(offset));
      syncs.wrote(offset, request.unmap ? 0 : length);
      if (bad.length > 0) this.heal(request, bad, done);
      else finish(null);
    };
    if (request.bytes !== null) data.write(offset, [request.bytes], written);
    else if (request.unmap) data.discard(offset, length, written);
    else data.write(offset, zeros(length), written);
  }

  private regionAround(at: number): FileRange {
    const { regionBytes } = limits;
    const offset = at - (at % regionBytes);
    return { offset, length: Math.min(regionBytes, this.parts.header.meta.sizeBytes - offset) };
  }

  /** Returns a function that gives these bad blocks the entries back that they have now. */
  private keeperOf(bad: readonly number[]): () => void {
    const { sums } = this.parts;
    const entries = bad.map((block) => sums.get(block));
    return () => {
      for (const [at, block] of bad.entries()) sums.putBad(block, block, entries[at]);
    };
  }

  /** Returns the function to call when the data of a FUA write has landed. */
  private thenSync(isLogged: boolean, done: WriteDone): Done {
    const { syncs } = this.parts;
    const landed = afterAll<DiskError>(isLogged ? 2 : 1, (error) => {
      if (error !== null) done(error);
      else syncs.syncData((syncError) => done(syncError, syncFailed));
    });
    if (isLogged) syncs.writeOutWithData(() => landed(null));
    return landed;
  }

  /** Clears the bad marks of overwritten blocks. The marks stay until the new data is durable, or a crash could make
   * the old content pass as good. The new checksums must then be durable before the write is acknowledged. */
  private heal(request: WriteRequest, bad: readonly number[], done: WriteDone): void {
    const { sums, syncs, blocks, badList } = this.parts;
    const synced = (error: DiskError | null): void => {
      if (error !== null) done(error, syncFailed);
      else badList.remove(bad).then(() => done(null), done);
    };
    syncs.syncData((syncError) => {
      if (syncError !== null) return synced(syncError);
      sums.load(firstWholeBlock(request), lastWholeBlock(request), (loadError) => {
        if (loadError !== null) return done(loadError);
        const keepBad = this.keeperOf(bad);
        for (const block of bad) blocks.putWhole(block, block, request);
        const refused = (error: DiskError) => {
          keepBad();
          done(error);
        };
        syncs.syncAll(refused, synced);
      });
    });
  }
}

const firstBlock = ({ offset }: Content) => Math.floor(offset / blockBytes);
const lastBlock = ({ offset, length }: Content) => Math.floor((offset + length - 1) / blockBytes);
const firstWholeBlock = ({ offset }: Content) => Math.ceil(offset / blockBytes);
const lastWholeBlock = ({ offset, length }: Content) =>
  Math.floor((offset + length) / blockBytes) - 1;

const zeroChunk = new Uint8Array(64 * 1024);

function zeros(length: number): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  for (let left = length; left > 0; left -= zeroChunk.length) {
    chunks.push(left >= zeroChunk.length ? zeroChunk : zeroChunk.subarray(0, left));
  }
  return chunks;
}
