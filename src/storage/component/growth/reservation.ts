// The space behind the end of an open component's files, into which it may grow. The space holds only zeros, and no
// request can reach it, so taking or releasing it changes nothing that a writer sees.

import { HoldfastError } from '../../../model/errors.ts';
import { Mutex } from '../../../model/primitives/mutex.ts';
import { roundSize } from '../../../model/quantities.ts';
import { DiskError } from '../../../ports/disk.ts';
import { writeTo } from '../../../ports/disk-calls.ts';
import type { Assembly } from '../assemble.ts';
import { syncFailed } from '../errors.ts';
import { dataFileBytes } from '../layout.ts';

/** A slot of the header has room for so many former sizes. */
const maxGrowths = 200;
const pieceBytes = 4 * 1024 * 1024;
const piecesPerSync = 4;

export interface Growth {
  readonly sizeBytes: number;
  readonly thick?: true;
}

type Parts = Pick<Assembly, 'header' | 'data' | 'syncs' | 'inFlight'>;

export class Reservation {
  readonly #parts: Parts;
  readonly #changes = new Mutex();
  #calls = 0;
  #isClosed = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Whether the data file is longer than the component. */
  get isTaken(): boolean {
    const { data, header } = this.#parts;
    return data.sizeBytes > dataFileBytes(header.meta, header.meta.sizeBytes);
  }

  /** Makes the files durably as long as this size needs; the present size releases the space. Interrupts an earlier
   * call. If it fails, the space is released. */
  set(growth: Growth, onProgress: () => void = () => {}): Promise<void> {
    this.#calls += 1;
    const call = this.#calls;
    return this.#changes.run(async () => {
      try {
        await this.#extend(call, growth, onProgress);
      } catch (error) {
        await this.#cutTo(call, this.#parts.header.meta.sizeBytes).catch(() => undefined);
        throw explained(error, growth);
      }
    });
  }

  /** No further call on the files begins. */
  close(): void {
    this.#isClosed = true;
  }

  async #extend(call: number, { sizeBytes, thick }: Growth, onProgress: () => void): Promise<void> {
    const { header, data } = this.#parts;
    await this.#cutTo(call, Math.max(sizeBytes, header.meta.sizeBytes));
    if (sizeBytes <= header.meta.sizeBytes) return;
    if ((header.meta.formerSizes?.length ?? 0) >= maxGrowths) {
      throw new HoldfastError('conflict', `a replica can grow at most ${maxGrowths} times`, {
        hint: 'Give the disk a policy with another number of stripes, which creates new replicas.',
      });
    }
    await this.#step(call, () => header.extend(sizeBytes));
    const end = dataFileBytes(header.meta, sizeBytes);
    // Thick space is appended, so the length of the file says how far an interrupted call got.
    const zeros = new Uint8Array(thick === true ? pieceBytes : 0);
    for (let pieces = 1; thick === true && data.sizeBytes < end; pieces += 1) {
      const piece = zeros.subarray(0, end - data.sizeBytes);
      await this.#step(call, () => writeTo(data, data.sizeBytes, piece));
      if (pieces % piecesPerSync === 0) await this.#step(call, () => this.#sync());
      onProgress();
    }
    if (data.sizeBytes < end) await this.#step(call, () => data.resize(end));
    await this.#step(call, () => this.#sync());
  }

  async #cutTo(call: number, sizeBytes: number): Promise<void> {
    const { data, header } = this.#parts;
    const end = dataFileBytes(header.meta, sizeBytes);
    if (data.sizeBytes > end) await this.#step(call, () => data.resize(end));
  }

  /** Includes the checksums, so that they are exact when the component is reopened with its new size. */
  #sync(): Promise<void> {
    const { syncs, header } = this.#parts;
    return new Promise((resolve, reject) => {
      const synced = (error: DiskError | null) =>
        error === null ? resolve() : reject(syncFailed(error, header.meta.component));
      // As for a flush, a full device must not keep a replica from opening. The regions keep their intent bits.
      syncs.syncAll(
        (error) => (error.kind === 'full' ? syncs.syncData(synced) : reject(error)),
        synced,
      );
    });
  }

  /** Closing and fencing wait for a step, but not for the whole reservation. */
  async #step(call: number, action: () => Promise<void>): Promise<void> {
    const { inFlight, header } = this.#parts;
    if (this.#isClosed || call !== this.#calls) {
      const text = `the growth of component ${header.meta.component} was interrupted`;
      throw new HoldfastError('unreachable', text);
    }
    inFlight.began();
    await action().finally(() => inFlight.ended());
  }
}

function explained(error: unknown, { sizeBytes }: Growth): unknown {
  const cause = error instanceof DiskError ? (error.cause as { code?: string } | undefined) : null;
  if (cause?.code !== 'EFBIG') return error;
  const text = `its file system cannot hold ${roundSize(sizeBytes)} and their checksums in one file`;
  return new HoldfastError('policy-unsatisfiable', text, { cause: error });
}
