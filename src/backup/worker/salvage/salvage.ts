// Lets a restore go on past damage, and keeps the list of what it has lost.

import type { Losses, LostRange } from '../../../model/backup/losses.ts';
import { markDamage } from '../chunk-reader.ts';
import { MapReader, type Segment } from '../disk-map.ts';
import { Damage, Unreadable, unlessDamaged } from '../files.ts';
import type { Job } from '../job.ts';
import { assertBackupExists, type StoredBackup, type StoredDisk } from '../manifest.ts';
import { intactSegments } from './map-scan.ts';

const maxRanges = 100_000;

export class Salvage {
  readonly #backup: StoredBackup;
  readonly #job: Job;
  readonly #marked = new Set<string>();
  readonly #ranges: LostRange[] = [];
  #bytes = 0;

  constructor(backup: StoredBackup, job: Job) {
    this.#backup = backup;
    this.#job = job;
  }

  get losses(): Losses | null {
    return this.#bytes === 0 ? null : { bytes: this.#bytes, ranges: this.#ranges };
  }

  async *segmentsOf(disk: StoredDisk): AsyncIterable<Segment> {
    const backup = this.#backup;
    // Where the map has several versions, reading it to its end selects the one that is intact.
    if (backup.repository.store.isRemote)
      await unlessDamaged(async () => MapReader.of(backup, disk.name)?.entriesOf(Infinity));
    const place = `${backup.id}/map-${backup.manifest.disks.indexOf(disk)}`;
    const file = `backups/${place}`;
    let cause = new Damage(file, 'is corrupt');
    yield* intactSegments({
      backup,
      disk,
      place,
      job: this.#job,
      read: (position, length) =>
        backup.repository.store.read(file, position, length).catch(async (error: unknown) => {
          cause = await this.#accept(error);
          return Buffer.alloc(cause instanceof Unreadable ? length : 0);
        }),
      onGap: (start, end) =>
        this.lose({ disk: disk.name, offsetBytes: start, lengthBytes: end - start }, cause),
    });
  }

  /** In ascending order. Rethrows a cause that is no damage. */
  async lose(range: LostRange, cause: unknown): Promise<void> {
    await this.#accept(cause);
    const ranges = this.#ranges;
    const last = ranges.at(-1);
    this.#bytes += range.lengthBytes;
    if (last?.disk === range.disk && last.offsetBytes + last.lengthBytes === range.offsetBytes) {
      ranges[ranges.length - 1] = { ...last, lengthBytes: last.lengthBytes + range.lengthBytes };
    } else if (ranges.length < maxRanges) ranges.push(range);
  }

  /** A backup that was pruned meanwhile, or a share that has gone, must fail the restore instead of yielding zeros. */
  async #accept(cause: unknown): Promise<Damage> {
    if (!(cause instanceof Damage)) throw cause;
    const { repository, id } = this.#backup;
    await this.#job.step();
    if (this.#marked.has(cause.file) && !(cause instanceof Unreadable)) return cause;
    await assertBackupExists(repository, id);
    await markDamage(repository, id, cause);
    this.#marked.add(cause.file);
    return cause;
  }
}
