// The clusters of a running guest's disk that have an unreadable block. QEMU cannot copy such a cluster before the guest writes
// to it, and would then copy no other either. So its filter leaves them out, and they are read here while the guest is held.

import { limits } from '../../model/limits.ts';
import type { ByteRange } from '../../model/text/unreadable-text.ts';
import { clusterBytes } from '../../ports/capture/copy-before-write.ts';
import type { Clock } from '../../ports/clock.ts';
import { isIoError, nbdFailure } from '../../ports/nbd/client.ts';
import { nbdError } from '../../ports/nbd/wire.ts';
import type { DiskReader } from '../../storage/api/local-nbd.ts';

const { blockBytes } = limits;
/** These bound the guest's pause, because a failing drive may take seconds for a block. Further clusters are left to QEMU. */
const most = { clusters: 64, ms: 3000 };

export class DamagedClusters {
  /** Where the clusters begin that have been read. */
  readonly offsets: number[] = [];
  /** Keyed by offset. Null: the block is unreadable. */
  readonly #blocks = new Map<number, Uint8Array | null>();

  /** Reads the clusters that these ranges touch. The guest must be held. */
  async keep(live: DiskReader, ranges: readonly ByteRange[], clock: Clock): Promise<void> {
    const endAtMs = clock.now() + most.ms;
    for (const { offset, length } of ranges.toSorted((a, b) => a.length - b.length)) {
      const end = Math.min(offset + length, live.sizeBytes);
      for (let at = offset - (offset % clusterBytes); at < end; at += clusterBytes) {
        if (this.offsets.length === most.clusters) return;
        if (!this.offsets.includes(at)) await this.#keepCluster(live, at);
        if (clock.now() > endAtMs) return;
      }
    }
  }

  async #keepCluster(live: DiskReader, start: number): Promise<void> {
    const end = Math.min(start + clusterBytes, live.sizeBytes);
    for (let at = start; at < end; at += blockBytes) {
      const bytes = await live.read(at, Math.min(blockBytes, end - at)).catch((error: unknown) => {
        if (!isIoError(error)) throw error;
        return null;
      });
      this.#blocks.set(at, bytes);
    }
    this.offsets.push(start);
  }

  /** `rest` is the disk at the same instant, and is not asked about these clusters. */
  over(rest: DiskReader): DiskReader {
    if (this.offsets.length === 0) return rest;
    return {
      sizeBytes: rest.sizeBytes,
      read: async (offset, length) => {
        if (this.#bytesBefore(offset, length) === length) return rest.read(offset, length);
        const bytes = new Uint8Array(length);
        for (let done = 0; done < length;) {
          const other = this.#bytesBefore(offset + done, length - done);
          const part =
            other > 0 ? await rest.read(offset + done, other) : this.#restOfBlock(offset + done);
          bytes.set(part.subarray(0, length - done), done);
          done += part.length;
        }
        return bytes;
      },
      zeroBytes: async (offset, length) =>
        this.#bytesBefore(offset, await rest.zeroBytes(offset, length)),
    };
  }

  /** How much of the range lies before the first of these clusters. */
  #bytesBefore(offset: number, length: number): number {
    const ahead = this.offsets.filter((start) => start + clusterBytes > offset);
    return Math.max(0, Math.min(length, ...ahead.map((start) => start - offset)));
  }

  #restOfBlock(offset: number): Uint8Array {
    const block = this.#blocks.get(offset - (offset % blockBytes));
    if (!block) throw nbdFailure(`The block at byte ${offset} is unreadable`, nbdError.eio);
    return block.subarray(offset % blockBytes);
  }
}
