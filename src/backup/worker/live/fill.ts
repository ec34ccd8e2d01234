// Fills the gaps of a live restore. It reports what is durable as it goes, and leaves a gap wherever the backup is damaged.

import { chunkBytes } from '../../../model/backup/backup.ts';
import type { Gap, RestoreProgress } from '../../../model/backup/live-restore.ts';
import type { LostRange } from '../../../model/backup/losses.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { UnfilledDisk } from '../../../ports/backup-repositories.ts';
import { ChunkReader, markDamage } from '../chunk-reader.ts';
import { MapReader, type Segment, segmentBytes } from '../disk-map.ts';
import { Damage } from '../files.ts';
import type { Job } from '../job.ts';
import { StoredBackup } from '../manifest.ts';
import { connectDisk } from '../nbd-disk.ts';
import { copySegments } from '../restore.ts';
import { PacedReads } from './paced-reads.ts';

const flushEveryMs = 2000;
/** For each disk, because the VM's record lists them. */
const maxDamagedGaps = 16;

export const damageText = (disk: string, offset: number, { message }: Damage): string =>
  `${disk} at byte ${offset}: ${message}`;

/** Appends a gap. Of too many, the closest two become one: a gap may include what is filled. */
function withGap(gaps: readonly Gap[], gap: Gap): Gap[] {
  const all = [...gaps, gap];
  const distances = gaps.map(([, end], at) => (all[at + 1] as Gap)[0] - end);
  const least = Math.min(...distances);
  if (least > 0 && all.length <= maxDamagedGaps) return all;
  const at = distances.indexOf(least);
  return all.toSpliced(at, 2, [(all[at] as Gap)[0], (all[at + 1] as Gap)[1]]);
}

const from = (gaps: readonly Gap[], offset: number): Gap[] =>
  gaps.filter(([, end]) => end > offset).map(([start, end]) => [Math.max(start, offset), end]);

const before = (gaps: readonly Gap[], offset: number): Gap[] =>
  gaps.filter(([start]) => start < offset).map(([start, end]) => [start, Math.min(end, offset)]);

export class Fill {
  readonly #backup: StoredBackup;
  readonly #job: Job;
  readonly #marked = new Set<string>();
  #progress: RestoreProgress = { gaps: {} };
  /** Of the disk that is being filled. */
  #damaged: Gap[] = [];

  constructor(backup: StoredBackup, job: Job) {
    this.#backup = backup;
    this.#job = job;
  }

  async run(targets: readonly UnfilledDisk[]): Promise<RestoreProgress> {
    for (const target of targets) await this.#fill(target);
    return this.#progress;
  }

  /** In ascending order. Rethrows a cause that is no damage. */
  async lose({ disk, offsetBytes, lengthBytes }: LostRange, cause: unknown): Promise<void> {
    if (!(cause instanceof Damage)) throw cause;
    const { repository, id } = this.#backup;
    if (!this.#marked.has(cause.file)) {
      await StoredBackup.open(repository, id); // fails if the whole share or backup is gone
      await markDamage(repository, id, cause);
      this.#marked.add(cause.file);
    }
    this.#damaged = withGap(this.#damaged, [offsetBytes, offsetBytes + lengthBytes]);
    this.#progress = { damage: damageText(disk, offsetBytes, cause), ...this.#progress };
    await this.#job.step();
  }

  async #fill(target: UnfilledDisk): Promise<void> {
    const { name, gaps } = target;
    const map = MapReader.of(this.#backup, name);
    if (map === null)
      throw new HoldfastError('backup-damaged', `${this.#backup.id} has no ${name}`);
    const client = await connectDisk(target, this.#job.signal);
    this.#damaged = [];
    let flushAtMs = performance.now() + flushEveryMs;
    let flushing = Promise.resolve();
    const checkpoint = async (offset: number): Promise<void> => {
      flushAtMs = Number.POSITIVE_INFINITY;
      await client.flush();
      this.#report(name, [...before(this.#damaged, offset), ...from(gaps, offset)]);
      flushAtMs = performance.now() + flushEveryMs;
    };
    try {
      const { repository } = this.#backup;
      const { store } = repository;
      const chunks = new ChunkReader(
        repository,
        store.isRemote ? new PacedReads(store, this.#job) : store,
      );
      await copySegments(map, this.#segmentsIn(map, gaps), chunks, this, client, (offset) => {
        if (performance.now() >= flushAtMs) {
          flushing = checkpoint(offset);
          flushing.catch(() => client.close('could not flush'));
        }
        return this.#job.step();
      });
      await flushing;
      this.#report(name, this.#damaged);
    } finally {
      client.close();
    }
  }

  #report(disk: string, gaps: readonly Gap[]): void {
    this.#progress = { ...this.#progress, gaps: { ...this.#progress.gaps, [disk]: gaps } };
    this.#job.progress(0, 0, { filled: this.#progress });
  }

  /** Holes are left out: the object is new, and nothing else writes to it. */
  async *#segmentsIn(map: MapReader, gaps: readonly Gap[]): AsyncIterable<Segment> {
    for (const [start, end] of gaps) {
      for (let at = start; at < end;) {
        const first = Math.floor(at / segmentBytes);
        try {
          const index = await map.nextWithData(first);
          const offset = index * segmentBytes;
          if (offset >= end) break;
          const isInGap = (chunk: number): boolean =>
            offset + (chunk + 1) * chunkBytes > start && offset + chunk * chunkBytes < end;
          const all = await map.entriesOf(index);
          yield { index, entries: all.map((entry, chunk) => (isInGap(chunk) ? entry : null)) };
          at = offset + segmentBytes;
        } catch (error) {
          const next = Math.min(end, map.landmarkAfter(first) * segmentBytes);
          await this.lose({ disk: map.disk.name, offsetBytes: at, lengthBytes: next - at }, error);
          at = next;
        }
      }
    }
  }
}
