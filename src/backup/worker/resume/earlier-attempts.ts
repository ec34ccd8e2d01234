// What the unfinished backups of a VM have stored, as their checkpoints tell. It makes no difference whether their writers are
// dead or alive: their packs are taken like those of a finished backup, which a prune may remove at any time too.

import { chunksPerSegment, type Entries, type Entry } from '../disk-map.ts';
import { unlessDamaged } from '../files.ts';
import type { Job } from '../job.ts';
import type { Repository } from '../repository.ts';
import { forEachAtOnce } from '../store/store.ts';
import {
  type Checkpoint,
  type DurablePack,
  openCheckpoint,
  prefixOf,
  readChunks,
  type StoredChunk,
} from './checkpoint.ts';
import { CheckpointIndex } from './checkpoint-index.ts';

export class EarlierAttempts {
  /** The number of the attempt that begins now. */
  readonly next: number;
  readonly packs: ReadonlyMap<string, DurablePack>;
  readonly #repository: Repository;
  readonly #backups: readonly string[];
  /** The newest attempt first. */
  readonly #checkpoints: CheckpointIndex<Checkpoint>;
  /** Those of the segment that was last asked for. */
  #loaded = new Map<Checkpoint, Promise<StoredChunk[] | null>>();

  /** It gives up the attempts that newer ones have overtaken, so that a backup which keeps failing does not pile them up. */
  static async find(repository: Repository, vm: string, job: Job): Promise<EarlierAttempts> {
    const prefix = prefixOf(repository, vm);
    const names = (await repository.store.checkpoints()).filter(({ name }) =>
      name.startsWith(prefix),
    );
    const all: Checkpoint[] = [];
    await forEachAtOnce(names, job, async ({ backup, name }) => {
      const checkpoint = await unlessDamaged(() => openCheckpoint(repository, backup, name));
      if (checkpoint !== null) all.push(checkpoint);
    });
    const useful = notOvertaken(all);
    const kept = new Set(useful.map(({ backup }) => backup));
    const overtaken = new Set(all.map(({ backup }) => backup).filter((one) => !kept.has(one)));
    await dropCheckpoints(repository, overtaken, job);
    const backups = names.map(({ backup }) => backup).filter((one) => !overtaken.has(one));
    return new EarlierAttempts(repository, backups, useful);
  }

  private constructor(repository: Repository, backups: string[], checkpoints: Checkpoint[]) {
    this.#repository = repository;
    this.#backups = backups;
    this.#checkpoints = new CheckpointIndex(checkpoints);
    this.next = (checkpoints[0]?.attempt ?? 0) + 1;
    this.packs = new Map(checkpoints.flatMap(({ packs }) => packs.map((pack) => [pack.id, pack])));
  }

  /** Unlike in a map, a chunk without an entry may have any content. */
  async entriesOf(disk: string, segment: number): Promise<Entries> {
    const start = segment * chunksPerSegment;
    const end = start + chunksPerSegment;
    const before = this.#loaded;
    const load = (one: Checkpoint): Promise<StoredChunk[] | null> =>
      before.get(one) ?? unlessDamaged(() => readChunks(this.#repository, one));
    this.#loaded = new Map(
      this.#checkpoints.overlapping(disk, start, end).map((one) => [one, load(one)]),
    );
    const entries: Entry[] = [];
    for (const chunks of await Promise.all(this.#loaded.values())) {
      for (const { chunk, entry } of chunks ?? [])
        if (chunk >= start && chunk < end) entries[chunk - start] ??= entry;
    }
    return entries;
  }

  /** For when the VM has a finished backup. */
  drop(job: Job): Promise<void> {
    return dropCheckpoints(this.#repository, this.#backups, job);
  }
}

/** The unfinished backups, of all VMs, that have checkpoints. */
export async function resumableIn({ store }: Repository): Promise<string[]> {
  return [...new Set((await store.checkpoints()).map(({ backup }) => backup))];
}

/** A backup that is running goes on. Returns how many had checkpoints. */
export async function dropAllCheckpoints(repository: Repository, job: Job): Promise<number> {
  const backups = await resumableIn(repository);
  await dropCheckpoints(repository, backups, job);
  return backups.length;
}

/** Never rejects: the hosts may not be allowed to delete, and checkpoints expire. */
async function dropCheckpoints(
  { store }: Repository,
  backups: Iterable<string>,
  job: Job,
): Promise<void> {
  await forEachAtOnce(new Set(backups), job, (backup) =>
    store.dropCheckpoints(backup, job).catch(() => undefined),
  ).catch(() => undefined);
}

/** An attempt records again what it has reused, so an older one counts only beyond the chunks that newer ones have reached. */
function notOvertaken(all: readonly Checkpoint[]): Checkpoint[] {
  const reached = new Map<string, number>();
  return all
    .toSorted(
      (a, b) => b.attempt - a.attempt || b.backup.localeCompare(a.backup) || a.last - b.last,
    )
    .filter(({ disk, last }) => {
      if (last <= (reached.get(disk) ?? -1)) return false;
      reached.set(disk, last);
      return true;
    });
}
