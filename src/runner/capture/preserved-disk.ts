// A disk as it was at one instant, while its guest writes to it. The guest's process sends each cluster here before it
// first changes it. A read takes the live disk first, and then replaces the clusters that have arrived: if it has seen
// new data, the old data had arrived before.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { clusterBytes } from '../../ports/capture/copy-before-write.ts';
import type { ScratchFile } from '../../ports/capture/scratch-files.ts';
import { type Clock, inTime } from '../../ports/clock.ts';
import type { DiskReader, PlainDevice } from '../../storage/api/local-nbd.ts';
import { ClusterSet } from './cluster-set.ts';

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
  readonly copied: ClusterSet;
  /** For the guest's process. */
  readonly target: PlainDevice;
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
    this.copied = new ClusterSet(options.sizeBytes);
    this.target = sink(options.sizeBytes, (...write) =>
      this.#preserve(...write).catch((error: unknown) => {
        options.onFailure(asHoldfastError(error, 'disk-error'));
        throw error;
      }),
    );
  }

  over(live: DiskReader): DiskReader {
    const { file, sizeBytes } = this.#options;
    return {
      sizeBytes: live.sizeBytes,
      read: async (offset, length) => {
        const bytes = await live
          .read(offset, length)
          .catch(() => this.#readUnchanged(live, offset, length));
        const end = Math.min(length, sizeBytes - offset);
        for (let at = 0; at < end; ) {
          const run = this.copied.runAt(offset + at, end - at);
          if (run.isSet) await file.read(offset + at, bytes.subarray(at, at + run.length));
          at += run.length;
        }
        return bytes;
      },
      zeroBytes: async (offset, length) => {
        const run = this.copied.runAt(offset, await live.zeroBytes(offset, length));
        return run.isSet ? 0 : run.length;
      },
    };
  }

  /** The reader of an image may fail where the guest has written, because the space of a compressed cluster is reused. */
  async #readUnchanged(live: DiskReader, offset: number, length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(length);
    for (let at = offset; at < offset + length; ) {
      const count = Math.min(clusterBytes - (at % clusterBytes), offset + length - at);
      try {
        bytes.set(await live.read(at, count), at - offset);
      } catch (error) {
        if (!this.copied.runAt(at, count).isSet) throw error;
      }
      at += count;
    }
    return bytes;
  }

  async #preserve(offset: number, length: number, bytes: Uint8Array | null): Promise<void> {
    const { file, sizeBytes, clock } = this.#options;
    const isWhole = length % clusterBytes === 0 || offset + length === sizeBytes;
    const run = this.copied.runAt(offset, length);
    if (offset % clusterBytes !== 0 || !isWhole || run.isSet || run.length < length) {
      throw new HoldfastError('guest-failed', 'the guest has sent part of a cluster, or one twice');
    }
    if (bytes !== null) {
      const late = () => new HoldfastError('timeout', 'its device is not responding');
      await inTime(clock, writeTimeoutMs, file.write(offset, bytes), late);
    }
    this.copied.add(offset, length);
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
