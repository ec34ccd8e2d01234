// A disk as it was at one instant, while its guest writes to it. The guest's process sends each cluster here before it
// first changes it. A read takes the live disk first, and then replaces the clusters that have arrived: if it has seen
// new data, the old data had arrived before. A cluster that the consumer has released is not kept, and can be read only
// until it arrives.

import { preservedContext } from '../../model/capture/capture.ts';
import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { clusterBytes } from '../../ports/capture/copy-before-write.ts';
import type { ScratchFile } from '../../ports/capture/scratch-files.ts';
import { type Clock, inTime } from '../../ports/clock.ts';
import type { DiskReader, PlainDevice } from '../../storage/api/local-nbd.ts';
import { ClusterSet } from '../changes/cluster-set.ts';

/** The longest that a guest's write waits for the scratch file. */
const writeTimeoutMs = 3000;

interface Options {
  /** As the guest sees it. The live disk may be larger. */
  readonly sizeBytes: number;
  readonly file: ScratchFile;
  readonly clock: Clock;
  readonly onFailure: (error: HoldfastError) => void;
}

export class PreservedDisk {
  /** The clusters that have arrived. */
  readonly copied: ClusterSet;
  /** For the guest's process. */
  readonly target: PlainDevice;
  /** For the consumer; see `CapturedDisk.preservedSocket`. */
  readonly forConsumer: PlainDevice;
  readonly #options: Options;
  readonly #released: ClusterSet;
  /** The clusters in the file. The others that have arrived are zeros, or released. */
  readonly #stored: ClusterSet;

  constructor(options: Options) {
    const { sizeBytes } = options;
    this.#options = options;
    this.copied = new ClusterSet(sizeBytes);
    this.#released = new ClusterSet(sizeBytes);
    this.#stored = new ClusterSet(sizeBytes);
    this.target = sink(sizeBytes, (...write) =>
      this.#preserve(...write).catch((error: unknown) => {
        options.onFailure(asHoldfastError(error, 'disk-error'));
        throw error;
      }),
    );
    this.forConsumer = {
      ...sink(sizeBytes, async (offset, length) => this.release(offset, length)),
      changes: { context: preservedContext, runAt: (...range) => this.#stored.runAt(...range) },
    };
  }

  /** The consumer no longer needs the clusters that lie wholly in this range. */
  release(offset: number, length: number): void {
    const { file, sizeBytes } = this.#options;
    const start = Math.ceil(offset / clusterBytes) * clusterBytes;
    const last = offset + length;
    const end = last >= sizeBytes ? sizeBytes : last - (last % clusterBytes);
    if (start >= end) return;
    this.#released.add(start, end - start);
    for (const at of this.#stored.offsetsIn(start, end)) {
      this.#stored.delete(at);
      file.discard(at);
    }
  }

  over(live: DiskReader): DiskReader {
    return {
      sizeBytes: live.sizeBytes,
      read: async (offset, length) => {
        const bytes = await live
          .read(offset, length)
          .catch(() => this.#readUnchanged(live, offset, length));
        const end = Math.min(offset + length, this.#options.sizeBytes);
        const replaced = this.copied.offsetsIn(offset, end).map(async (at) => {
          const from = Math.max(at, offset);
          bytes.set((await this.#cluster(at)).subarray(from - at, end - at), from - offset);
        });
        await Promise.all(replaced);
        return bytes;
      },
      zeroBytes: async (offset, length) => {
        const run = this.copied.runAt(offset, await live.zeroBytes(offset, length));
        return run.isSet ? 0 : run.length;
      },
    };
  }

  /** The old content of a cluster that has arrived. */
  async #cluster(offset: number): Promise<Uint8Array> {
    const { file, sizeBytes } = this.#options;
    const length = Math.min(clusterBytes, sizeBytes - offset);
    if (this.#released.has(offset)) {
      const text = `the guest has overwritten byte ${offset}, which was not expected to be read any more`;
      throw new HoldfastError('conflict', text, { hint: 'Try again.' });
    }
    return this.#stored.has(offset) ? file.read(offset, length) : new Uint8Array(length);
  }

  /** The reader of an image may fail where the guest has written, because the space of a compressed cluster is reused. */
  async #readUnchanged(live: DiskReader, offset: number, length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(length);
    for (let at = offset; at < offset + length;) {
      const count = Math.min(clusterBytes - (at % clusterBytes), offset + length - at);
      try {
        bytes.set(await live.read(at, count), at - offset);
      } catch (error) {
        if (!this.copied.has(at)) throw error;
      }
      at += count;
    }
    return bytes;
  }

  async #preserve(offset: number, length: number, bytes: Uint8Array | null): Promise<void> {
    const { sizeBytes, clock } = this.#options;
    const isWhole = length % clusterBytes === 0 || offset + length === sizeBytes;
    const run = this.copied.runAt(offset, length);
    if (offset % clusterBytes !== 0 || !isWhole || run.isSet || run.length < length) {
      throw new HoldfastError('guest-failed', 'the guest has sent part of a cluster, or one twice');
    }
    const writes: Promise<void>[] = [];
    for (let at = 0; bytes !== null && at < length; at += clusterBytes) {
      const cluster = bytes.subarray(at, at + clusterBytes);
      if (this.#released.has(offset + at) || cluster.every((byte) => byte === 0)) continue;
      writes.push(this.#store(offset + at, cluster));
    }
    if (writes.length > 0) {
      const late = () => new HoldfastError('timeout', 'its device is not responding');
      await inTime(clock, writeTimeoutMs, Promise.all(writes), late);
    }
    this.copied.add(offset, length);
  }

  async #store(offset: number, cluster: Uint8Array): Promise<void> {
    const { file } = this.#options;
    await file.write(offset, cluster);
    if (this.#released.has(offset)) file.discard(offset);
    else this.#stored.add(offset, cluster.length);
  }
}

/** A device that is only written. */
export function sink(sizeBytes: number, write: NonNullable<PlainDevice['write']>): PlainDevice {
  return {
    sizeBytes,
    write,
    read: async (_offset, length) => new Uint8Array(length),
    zeroBytes: async () => 0,
  };
}
