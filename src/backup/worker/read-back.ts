// The scrub of a repository. A backup reuses the chunks of its VM's previous one, so it first reads a slice of them back,
// from where the previous slice ended. The slice grows with the time since then, so that a round takes a fixed number of days.
// A pack that fails is not reused, and the backup stores its chunks anew. See docs/internals/protocols/backup-repository.md.

import { chunkBytes, readBackLimits } from '../../model/backup/backup.ts';
import { sum } from '../../model/primitives/totals.ts';
import { type ChunkReader, checkingReader, markDamage } from './chunk-reader.ts';
import { type Entry, MapReader, placesOf, segmentBytes } from './disk-map.ts';
import { Damage } from './files.ts';
import type { Job } from './job.ts';
import type { ReadBackMark, StoredBackup } from './manifest.ts';
import type { Packs } from './packs.ts';
import { RunWindow, runsOf } from './runs.ts';
import { chunkOf } from './threads/run-buffer.ts';

const dayMs = 86_400_000;

/** A backup of the same VM, and the size of the blobs that its maps name. */
export interface Previous {
  readonly backup: StoredBackup;
  readonly usedBytes: number;
}

export class ReadBack {
  /** The first damage that was found. */
  damage: Damage | null = null;
  readonly #previous: Previous;
  readonly #packs: Packs;
  readonly #job: Job;
  readonly #chunks: ChunkReader;
  readonly #window: RunWindow;
  #leftBytes = 0;

  constructor(previous: Previous, packs: Packs, job: Job) {
    const { repository } = previous.backup;
    this.#previous = previous;
    this.#packs = packs;
    this.#job = job;
    this.#chunks = checkingReader(repository);
    this.#window = new RunWindow(repository.threads);
  }

  /** Returns where the next slice begins. A clock that has stepped, in either direction, only makes the slice larger. */
  async run(leastBytes: number): Promise<ReadBackMark> {
    const { backup, usedBytes } = this.#previous;
    const { disks, createdAt, readBack } = backup.manifest;
    const from = readBack ?? { at: createdAt, disk: '', offsetBytes: 0 };
    const at = Date.now();
    const days = readBackLimits.days[backup.repository.store.isRemote ? 'bucket' : 'directory'];
    this.#leftBytes = Math.max(leastBytes, (usedBytes * Math.abs(at - from.at)) / (days * dayMs));
    const found = disks.findIndex(({ name }) => name === from.disk);
    const [first, firstOffset] = found < 0 ? [0, 0] : [found, from.offsetBytes];
    // The round ends on the disk where it began.
    for (let turn = 0; turn <= disks.length && disks.length > 0; turn += 1) {
      const map = new MapReader(backup, (first + turn) % disks.length);
      const end = turn === disks.length ? firstOffset : map.disk.sizeBytes;
      const offsetBytes = await this.#readDisk(map, turn === 0 ? firstOffset : 0, end);
      await this.#window.drain();
      if (offsetBytes !== null) return { at, disk: map.disk.name, offsetBytes };
    }
    return { ...from, at };
  }

  /** Returns where the slice has ended; null if it goes on after `end`. */
  async #readDisk(map: MapReader, start: number, end: number): Promise<number | null> {
    for (let index = Math.floor(start / segmentBytes); index * segmentBytes < end;) {
      try {
        index = await map.nextWithData(index);
        if (index * segmentBytes >= end) break;
        const reached = await this.#readSegment(map, index, start, end);
        if (reached !== null) return reached;
        index += 1;
      } catch (error) {
        await this.#note(error);
        index = map.landmarkAfter(index);
      }
      await this.#job.step();
    }
    return null;
  }

  async #readSegment(
    map: MapReader,
    index: number,
    start: number,
    end: number,
  ): Promise<number | null> {
    const offsetOf = (chunk: number): number => index * segmentBytes + chunk * chunkBytes;
    let reached: number | null = null;
    const due = (await map.entriesOf(index)).map((entry, chunk) => {
      if (entry === null || offsetOf(chunk) < start || offsetOf(chunk) >= end) return null;
      if (this.#leftBytes <= 0) reached ??= offsetOf(chunk);
      this.#leftBytes -= reached === null ? sum(placesOf(entry).map(({ length }) => length)) : 0;
      return reached === null && this.#isReusable(entry) ? entry : null;
    });
    this.#chunks.expect(due);
    for (const { first, chunks } of runsOf(due.map((entry) => entry !== null))) {
      const entries = due.slice(first, first + chunks) as Entry[];
      if (!entries.some((entry) => this.#isReusable(entry))) continue;
      const run = await this.#window.take(
        Math.min(chunks * chunkBytes, map.disk.sizeBytes - offsetOf(first)),
      );
      const { intact, hasFailed } = await this.#chunks.beginRun(entries, run);
      this.#window.add(intact, async (all) => {
        for (const [at, entry] of entries.entries()) {
          if (!all[at] && this.#isReusable(entry))
            await this.#chunks.read(entry, chunkOf(run, at)).catch((error) => this.#note(error));
        }
        await this.#job.step();
      });
      if (hasFailed) await this.#window.drain();
    }
    return reached;
  }

  #isReusable(entry: Entry): boolean {
    return placesOf(entry).every(({ pack }) => this.#packs.mayAcquire(pack));
  }

  /** What is missing of a backup that a prune has removed meanwhile is no damage. An outage of the store fails the question. */
  async #note(error: unknown): Promise<void> {
    if (!(error instanceof Damage)) throw error;
    const { repository, id } = this.#previous.backup;
    if (error.file.startsWith('packs/')) this.#packs.refuse(error.file.slice('packs/'.length));
    if (!(await repository.store.hasBackup(id))) return;
    await markDamage(repository, id, error);
    this.damage ??= error;
  }
}
