// Reads a disk of a backup for a guest: several reads at once, each sequence of them with its own read-ahead.

import { chunkBytes } from '../../../model/backup/backup.ts';
import { Mutex } from '../../../model/primitives/mutex.ts';
import { Semaphore } from '../../../model/primitives/semaphore.ts';
import { chunksPerSegment, MapReader, segmentBytes } from '../disk-map.ts';
import { DiskReader } from '../disk-reader.ts';
import type { StoredBackup } from '../manifest.ts';

const maxLanes = 8;
/** The maps of 2 GiB. */
const cachedSegments = 32;
const maxChunksAhead = 16;

interface Lane {
  readonly reader: DiskReader;
  /** Of its last read. */
  readonly end: number;
}

export class ParallelReader {
  readonly #newReader: () => DiskReader;
  readonly #entriesOf: MapReader['entriesOf'];
  readonly #reads = new Semaphore(maxLanes);
  /** The least recently used is the first. */
  readonly #idle: Lane[];

  constructor(backup: StoredBackup, disk: number) {
    const [map, lookups] = [new MapReader(backup, disk, cachedSegments), new Mutex()];
    this.#entriesOf = (index) => lookups.run(() => map.entriesOf(index));
    const shared = {
      map: { disk: map.disk, entriesOf: this.#entriesOf },
      cache: new Map<number, Buffer>(),
      maxChunksAhead,
    };
    this.#newReader = () => new DiskReader(backup, disk, shared);
    this.#idle = Array.from({ length: maxLanes }, () => ({ reader: this.#newReader(), end: -1 }));
  }

  /** How many bytes from `offset` on are known to be zeros. */
  async zeroBytes(offset: number, length: number): Promise<number> {
    const end = offset + Math.min(length, cachedSegments * segmentBytes);
    let chunk = Math.floor(offset / chunkBytes);
    while (chunk * chunkBytes < end) {
      const first = chunk % chunksPerSegment;
      const entries = await this.#entriesOf((chunk - first) / chunksPerSegment);
      const data = entries.findIndex((entry, at) => at >= first && entry !== null);
      chunk += (data < 0 ? chunksPerSegment : data) - first;
      if (data >= 0) break;
    }
    return Math.max(0, Math.min(end, chunk * chunkBytes) - offset);
  }

  /** As `DiskReader.readInto`. */
  readInto(offset: number, target: Uint8Array): Promise<void> {
    return this.#reads.run(async () => {
      const continued = this.#idle.findIndex(({ end }) => end === offset);
      let [{ reader }] = this.#idle.splice(Math.max(0, continued), 1) as [Lane];
      try {
        await reader.readInto(offset, target);
      } catch (error) {
        reader = this.#newReader(); // its read-ahead would fail again
        throw error;
      } finally {
        this.#idle.push({ reader, end: offset + target.length });
      }
    });
  }
}
