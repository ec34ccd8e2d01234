// Reads a disk of a backup for a guest: several reads at once, each sequence of them with its own read-ahead.

import { Mutex } from '../../../model/primitives/mutex.ts';
import { Semaphore } from '../../../model/primitives/semaphore.ts';
import { MapReader } from '../disk-map.ts';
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
  readonly #reads = new Semaphore(maxLanes);
  /** The least recently used is the first. */
  readonly #idle: Lane[];

  constructor(backup: StoredBackup, disk: number) {
    const [map, lookups] = [new MapReader(backup, disk, cachedSegments), new Mutex()];
    const shared = {
      map: {
        disk: map.disk,
        entriesOf: (index: number) => lookups.run(() => map.entriesOf(index)),
      },
      cache: new Map<number, Buffer>(),
      maxChunksAhead,
    };
    this.#newReader = () => new DiskReader(backup, disk, shared);
    this.#idle = Array.from({ length: maxLanes }, () => ({ reader: this.#newReader(), end: -1 }));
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
