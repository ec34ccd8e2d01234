// Where the files of a repository are: in a directory, or in a bucket. Both hold the same files. Each has a protocol of its
// own that lets backups and prunes run at once (docs/internals/protocols/backup-repository.md and backup-bucket.md).

import {
  backupIdPattern,
  type LockedBackup,
  type PruneResult,
} from '../../../model/backup/backup.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { Hint } from '../../../model/facts/action.ts';
import { mapInPool } from '../../../model/primitives/pool.ts';
import { isOfPin } from '../../holding.ts';
import type { Job } from '../job.ts';

export const configFile = 'repository.json';
export const catalogFile = 'catalog';
export const maxConfigBytes = 4096;
export const backupName = new RegExp(backupIdPattern);
export const handoverName = /^[\w-]{1,64}\.[1-9]\d{0,8}$/;
export const checkpointName = /^checkpoint-[0-9a-f]{16}-\d{1,9}$/;
/** Beside the checkpoints of a backup whose writer has ended. */
export const suspendedNote = 'suspended';
export const packName = /^[0-9a-f]{24}$/;
/** Writers and readers show that they are alive much more often. A wrong guess only makes their work fail. */
export const abandonedAfterMs = 3_600_000;
const pinLifetimeMs = 30 * 24 * 3_600_000;
/** The next night's backup must still find the work, also if it begins late. */
export const checkpointLifetimeMs = 36 * 3_600_000;

export const isCheckpoint = (file: string): boolean =>
  checkpointName.test(file.slice(file.lastIndexOf('/') + 1));

/** For how long a file in `incoming/` counts as a sign of life. */
export function lifetimeOf(file: string): number {
  if (isCheckpoint(file)) return checkpointLifetimeMs;
  return isOfPin(file) ? pinLifetimeMs : abandonedAfterMs;
}

/** The packs that a backup lists; null if the list is damaged. */
export type PacksOf = (id: string, directory?: 'removed') => Promise<string[] | null>;

/** Who waits for a call: a user who tries new settings, a user who has asked a question, or a task. */
export type Urgency = 'trial' | 'question' | 'working';

/** What a hold in a bucket needs of a backup: its sealed manifest, and its packs. */
export interface HeldFiles {
  readonly manifest: Buffer;
  readonly packs: readonly string[];
}

/** Files are named relative to the repository. Reads throw `Damage`. */
export interface Source {
  /** The result is shorter where the file ends. It may be in `scratch`. */
  read(file: string, position: number, length: number, scratch?: Buffer): Promise<Buffer>;
  readWhole(file: string, maxBytes: number): Promise<Buffer>;
}

/** The files of a backup that was removed can still be read while it is held. */
export interface Store extends Source {
  /** Each read is a round trip, so readers should join their reads and start them early. */
  readonly isRemote: boolean;
  /** Null if there is no repository. Where the file has several versions, `identify` says which repository each is of, or
   * null if it cannot be opened. The result is the newest version of the oldest of those. */
  readConfig(identify?: (config: Buffer) => string | null): Promise<Buffer | null>;
  /** Of two hosts that create a repository at once, one wins. */
  create(config: Buffer): Promise<void>;
  replaceConfig(config: Buffer): Promise<void>;
  /** For a sealed file, of which a bucket may have several versions. While `check` throws `Damage`, it gets the next.
   * The one that passes is read from then on. */
  readIntact<Result>(file: string, check: (source: Source) => Promise<Result>): Promise<Result>;
  /** The ids of the finished backups, sorted. With `among`, only those are looked for. */
  backups(among?: readonly string[]): Promise<string[]>;
  /** Cheaper than `backups`, but it may also have those that are being written or removed. */
  backupFolders(): Promise<string[]>;
  replaceCatalog(catalog: Buffer): Promise<void>;
  hasBackup(id: string): Promise<boolean>;
  /** Those that a prune cannot remove yet. */
  locked(job: Job): Promise<LockedBackup[]>;
  /** A note is an empty file. Nothing fails because one cannot be written, as on a read-only share. */
  hasNote(file: string): Promise<boolean>;
  setNote(file: string, isSet: boolean): Promise<void>;
  /** Adds or replaces a small file beside a finished backup, with which it is pruned. `hasNote` finds it. */
  writeAttachment(id: string, name: string, data: Buffer): Promise<void>;
  /** The names of the files beside a finished backup's manifest, as they are now. */
  filesOf(id: string): Promise<string[]>;
  /** The names in `handovers/`. */
  handovers(): Promise<string[]>;
  /** Creates a small file durably, unless it exists. Of two hosts that do so at once, one wins. */
  writeOnce(file: string, data: Buffer): Promise<void>;
  /** Writes, reads and deletes a small file. Returns warnings about the store's own settings. */
  probe(): Promise<string[]>;
  damagedPacks(): Promise<string[]>;
  /** An id is never used twice, even after a failure. */
  begin(id: string): Promise<StoreDraft>;
  /** The checkpoints of all unfinished backups. Each is the file `incoming/BACKUP/NAME`. */
  checkpoints(): Promise<{ readonly backup: string; readonly name: string }[]>;
  /** Leaves the unfinished backup to a prune: at once if it was suspended, and otherwise when it has been silent for an hour. */
  dropCheckpoints(id: string, job: Job): Promise<void>;
  /** Places or renews a reader's hold on the backup. */
  hold(id: string, reader: string, load: () => Promise<HeldFiles | null>): Promise<void>;
  release(id: string, reader: string): Promise<void>;
  /** The first step of a prune: the backups are gone, and the next prune frees their data. Returns those that are locked. */
  withdraw(backups: readonly string[], job: Job): Promise<LockedBackup[]>;
  prune(backups: readonly string[], packsOf: PacksOf, job: Job): Promise<PruneResult>;
  close(): void;
}

/** A file that is being written. */
export interface Output {
  append(data: Buffer): Promise<void>;
  /** Makes it durable. */
  finish(): Promise<void>;
}

/** Where the packs and maps of a backup are written. */
export interface Draft {
  readonly fullPackBytes: number;
  /** How many full packs are being made durable while the next is filled. */
  readonly packsAtOnce: number;
  /** The first call: it names all packs that `reference` may be asked for. */
  reserve(packs: readonly string[], job: Job): Promise<void>;
  /** Whether the backup may use this pack of another backup. */
  reference(pack: string, sizeBytes: number): Promise<boolean>;
  createPack(): Promise<{ readonly id: string; readonly output: Output }>;
  /** A map, or the list of packs. */
  createFile(name: string): Output;
}

/** A backup that is being written, from its beginning to its end. */
export interface StoreDraft extends Draft {
  /** `fingerprint` is for when the pack is finished. */
  createPack(): Promise<{
    readonly id: string;
    readonly output: Output;
    readonly fingerprint: () => string;
  }>;
  /** That of a reserved pack as it is now, which shows accidental damage; null if the pack cannot be read. */
  fingerprintOf(pack: string, job: Job): Promise<string | null>;
  /** From the first call on, other backups may use the finished packs of this one. */
  writeCheckpoint(name: string, data: Buffer): Promise<void>;
  /** Shows a prune that the backup is alive. */
  touch(): Promise<void>;
  /** For when all outputs are finished. It asks for the job's confirmation. */
  publish(manifest: Buffer, job: Job): Promise<void>;
  /** Ends a failed backup, and keeps its checkpoints and finished packs. `save` may write last checkpoints, even if the job
   * was cancelled. `listOf` seals a list of packs. Returns false if the backup must be discarded instead. */
  suspend(
    save: () => Promise<void>,
    listOf: (packs: readonly string[]) => Buffer,
  ): Promise<boolean>;
  /** Removes what it can, and leaves the rest to a prune. Returns the error to report for `cause`. */
  discard(cause: unknown): Promise<unknown>;
}

export function unusable(text: string, hint?: string | Hint): HoldfastError {
  return new HoldfastError('repository-unusable', text, { hint });
}

export function noRepository(path: string): HoldfastError {
  const text = `There is no backup repository at ${path}`;
  return new HoldfastError('repository-unusable', text, { details: { kind: 'no-repository' } });
}

export function givenUp(id: string): HoldfastError {
  const text = `Backup ${id} was removed while it was written, as a prune does after an hour without progress`;
  return new HoldfastError('conflict', text, { hint: 'Run the backup again.' });
}

export function idTaken(id: string): HoldfastError {
  return new HoldfastError('name-in-use', `The backup id ${id} is invalid or taken`);
}

/** Shows that the job is alive, in a clean-up that goes on even if the job is cancelled. */
export const stillAlive = (job: Job): Promise<void> => job.step().catch(() => undefined);

/** Overlaps the round trips for several items. After a failure it starts no more, and waits for the others. */
export async function forEachAtOnce<Item>(
  items: Iterable<Item>,
  job: Job,
  work: (item: Item) => Promise<unknown>,
): Promise<void> {
  await mapInPool([...items], 16, (item) => job.step().then(() => work(item)));
}
