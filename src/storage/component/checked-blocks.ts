// Block-level access to a component's data with checksum verification: a read returns what was written, or an error.

import { HoldfastError } from '../../model/errors.ts';
import { limits } from '../../model/limits.ts';
import { releaseBuffer, takeBuffer } from '../../ports/buffers.ts';
import { type DiskError, type DiskFile, type Done } from '../../ports/disk.ts';
import type { BlockChecksums } from './block-checksums.ts';
import { type BlockReads, UnreadableError } from './block-reads.ts';
import { componentError } from './errors.ts';
import { dataPath } from './layout.ts';
import type { ComponentMeta } from './meta.ts';
import type { ComponentSyncs } from './syncs.ts';

type WithBytes = (error: DiskError | null, bytes: Uint8Array) => void;

const { blockBytes } = limits;

/** What a range is overwritten with. */
export interface Content {
  readonly offset: number;
  readonly length: number;
  /** Null: zeros. */
  readonly bytes: Uint8Array | null;
}

export class CheckedBlocks {
  isClosed = false;
  private readonly meta: ComponentMeta;
  private readonly data: DiskFile;
  private readonly reads: BlockReads;
  private readonly sums: BlockChecksums;
  private readonly syncs: ComponentSyncs;

  constructor(
    meta: ComponentMeta,
    data: DiskFile,
    reads: BlockReads,
    sums: BlockChecksums,
    syncs: ComponentSyncs,
  ) {
    this.meta = meta;
    this.data = data;
    this.reads = reads;
    this.sums = sums;
    this.syncs = syncs;
  }

  /** Reads whole blocks, and has their checksums in memory when it calls back. `UnreadableError`: at least one cannot
   * be read. */
  read(firstBlock: number, lastBlock: number, done: WithBytes, isDefinitive = false): void {
    const bytes = takeBuffer((lastBlock - firstBlock + 1) * blockBytes);
    const landed = (error: DiskError | null) => {
      // What a failed read has not overwritten may be the data of another disk.
      if (error !== null) return done(error, new Uint8Array(bytes.length));
      this.sums.load(firstBlock, lastBlock, (failure) => done(failure, bytes));
    };
    this.reads.read(firstBlock * blockBytes, bytes, landed, isDefinitive);
    // The checksums are read beside the data. An error shows again when they are needed.
    this.sums.load(firstBlock, lastBlock, () => {});
  }

  /**
   * Checks the bytes of whole blocks. Returns null if all are what was written, or else the error for one that is not.
   */
  mismatch(firstBlock: number, bytes: Uint8Array, adopt: boolean): HoldfastError | null {
    if (this.sums.areAllGood(firstBlock, bytes)) return null;
    let unsettled: HoldfastError | null = null;
    for (let at = 0; at < bytes.length; at += blockBytes) {
      const block = firstBlock + at / blockBytes;
      const one = bytes.length === blockBytes ? bytes : bytes.subarray(at, at + blockBytes);
      const verdict = this.sums.check(block, one);
      if (verdict === 'good') continue;
      const { component, object } = this.meta;
      const what = `${dataPath(component)} of object ${object}: the block at offset ${block * blockBytes}`;
      if (verdict === 'bad') {
        return new HoldfastError('bad-block', `${what} does not match its checksum`);
      }
      if (adopt) this.sums.adopt(block, one);
      else {
        unsettled ??= new HoldfastError('unsettled-block', `${what} may have been torn by a crash`);
      }
    }
    return unsettled;
  }

  /** Returns the offsets of the blocks that are not what was written, or cannot be read. */
  badOffsets(firstBlock: number, lastBlock: number): Promise<number[]> {
    return new Promise((resolve, reject) => {
      this.read(firstBlock, lastBlock, (error, bytes) => {
        if (error instanceof UnreadableError) {
          const isOne = firstBlock === lastBlock;
          resolve(isOne ? [firstBlock * blockBytes] : this.singly(firstBlock, lastBlock));
          return;
        }
        if (error !== null) return reject(componentError(error, this.meta.component));
        const bad: number[] = [];
        for (let at = 0; at < bytes.length; at += blockBytes) {
          const block = firstBlock + at / blockBytes;
          const verdict = this.sums.check(block, bytes.subarray(at, at + blockBytes));
          if (verdict === 'bad') bad.push(block * blockBytes);
        }
        releaseBuffer(bytes);
        resolve(bad);
      });
    });
  }

  private async singly(firstBlock: number, lastBlock: number): Promise<number[]> {
    const bad: number[] = [];
    for (let block = firstBlock; block <= lastBlock; block += 1) {
      bad.push(...(await this.badOffsets(block, block)));
    }
    return bad;
  }

  /** Reads a block that is to be written in part. If it cannot be read, or is not what was written, the rest of it is
   * lost: it is marked as bad, and from then on it can be read and written. */
  readEdge(block: number, done: WithBytes): void {
    const landed = (error: DiskError | null, held: Uint8Array) => {
      const isUnreadable = error instanceof UnreadableError;
      if (error !== null && !isUnreadable) return done(error, held);
      if (!isUnreadable && this.sums.check(block, held) !== 'bad') return done(null, held);
      const bytes = isUnreadable ? new Uint8Array(blockBytes) : held;
      const finish = (failure: DiskError | null) => done(failure, bytes);
      this.markBad(block, block, (failure) => {
        if (failure !== null || !isUnreadable) finish(failure);
        else this.data.write(block * blockBytes, [bytes], finish);
      });
    };
    this.read(block, block, landed, true);
  }

  /** Marks blocks as bad, whatever they hold. The mark is durable when `done` is called without an error, so that
   * nothing that a crash leaves there passes as valid data. `entry`: see `putBad`. */
  markBad(firstBlock: number, lastBlock: number, done: Done, entry?: number): void {
    this.sums.load(firstBlock, lastBlock, (loadError) => {
      if (loadError !== null) return done(loadError);
      this.sums.putBad(firstBlock, lastBlock, entry);
      this.syncs.syncAll(done, done);
    });
  }

  /** Enters the checksums of blocks that are overwritten as a whole. */
  putWhole(firstBlock: number, lastBlock: number, { bytes, offset }: Content): void {
    if (bytes === null) return this.sums.putZeros(firstBlock, lastBlock);
    if (lastBlock < firstBlock) return;
    const from = firstBlock * blockBytes - offset;
    const to = (lastBlock + 1) * blockBytes - offset;
    this.sums.put(firstBlock, to - from === bytes.length ? bytes : bytes.subarray(from, to));
  }

  /** Enters the checksum of a block that is overwritten in part, and holds `held` until then. A block that was not good
   * before keeps its entry, so the rest of it does not pass as good. */
  putPart(block: number, held: Uint8Array, { offset, length, bytes }: Content): void {
    const verdict = this.sums.check(block, held);
    const from = Math.max(offset, block * blockBytes);
    const to = Math.min(offset + length, (block + 1) * blockBytes);
    const part = held.subarray(from - block * blockBytes, to - block * blockBytes);
    if (bytes === null) part.fill(0);
    else part.set(bytes.subarray(from - offset, to - offset));
    if (verdict === 'good') this.sums.put(block, held);
  }

  /** Reads fail from now on. Writes out the checksums and drops them. This is not needed for safety, because the
   * write-intent bits are set. It spares whoever opens the component next from settling what they cover. */
  close(): Promise<void> {
    this.isClosed = true;
    return new Promise((resolve) => {
      this.sums.writeOut(() => {
        this.sums.close();
        resolve();
      });
    });
  }
}
