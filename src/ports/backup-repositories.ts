// The port of backup repositories. Each call runs outside the daemon, and fails with `timeout` if it makes no progress
// for long, so a hung share stalls nothing. Calls reject with `repository-unusable`, `wrong-key`, `unknown-backup`,
// `backup-damaged`, `disk-full`, `disk-error` (an NBD export has failed) or `stopped` (cancelled).

import {
  type Annotation,
  type BackupDetail,
  type BackupDisk,
  type BackupHeader,
  type BackupList,
  type BackupNews,
  type PruneResult,
  type RepositoryAddress,
  type RepositoryInfo,
  type VerifyResult,
  type WrittenBackup,
} from '../model/backup/backup.ts';
import type {
  DownloadRequest,
  FileDownload,
  FileList,
  FileListRequest,
} from '../model/backup/files.ts';
import type { Handover } from '../model/backup/handover.ts';
import type { Gap, RestoreProgress } from '../model/backup/live-restore.ts';
import type { Losses } from '../model/backup/losses.ts';
import type { RepositoryProbe } from '../model/backup/named-repository.ts';
import type { VmSpec } from '../model/vm/vm.ts';

/** A disk behind an NBD export on a Unix socket of this host. */
export interface NbdDisk extends BackupDisk {
  readonly socketPath: string;
  readonly exportName: string;
}

export interface TargetDisk extends NbdDisk {
  /** The backup that the export equals. If that is null or gone, the export is read to find the differences. Absent: it
   * reads as zeros. */
  readonly base?: string | null;
}

export interface UnfilledDisk extends NbdDisk {
  readonly gaps: readonly Gap[];
}

/** The hold of a VM's live restore on its backup. Any host can renew or release it, and it outlasts an outage of weeks. */
export interface Pin {
  readonly backup: string;
  readonly vm: string;
}

/** No range is read again after a read of it has succeeded: a capture then no longer preserves it. */
export interface SourceDisk extends NbdDisk {
  /** The export has the context `qemu:dirty-bitmap:BITMAP`, which covers all writes since the backup `parent`. Clean
   * blocks must be readable too: they are read if the parent is gone, or its copy of them is damaged or being retired.
   * Absent: all allocated data is read, and still only changes are stored. */
  readonly changes?: { readonly bitmap: string; readonly parent: string };
  /** See `CapturedDisk.preservedSocket`. */
  readonly preservedSocketPath?: string;
}

export interface BackupSource {
  readonly header: BackupHeader;
  /** Without the layers of snapshots and other objects that belong to this VM only. */
  readonly definition: VmSpec;
  /** By their names in the definition, with `efivars`, `tpm` and CD-ROMs. A scratch disk is left out. */
  readonly disks: readonly SourceDisk[];
  /** A block whose read gets an I/O error is listed in the backup's `lacks`, instead of failing it. */
  readonly skipUnreadable?: boolean;
  /** It is one of many in quick succession, so it reads back only what the time since the last one calls for. */
  readonly isFrequent?: boolean;
}

/** Without either, a restore fails instead of writing zeros for what the backup cannot supply. */
export interface RestoreOptions {
  /** For damage, and for the blocks that the backup lacks. */
  readonly salvage?: boolean;
  /** Only for the blocks that it lacks. */
  readonly mayLack?: boolean;
}

/** `doneBytes` includes what was skipped. */
export type OnProgress = (progress: {
  readonly doneBytes: number;
  readonly totalBytes: number;
}) => void;

export interface RepositoryJob<Result> {
  /** When it settles, the job no longer uses any export. */
  readonly done: Promise<Result>;
  /** `done` rejects with `stopped` within seconds, unless it is too late. */
  cancel(): void;
}

export interface CopyStep extends Pick<BackupSource, 'isFrequent'> {
  readonly backup: string;
  /** From `newBackupId`, with the time of the backup. */
  readonly copy: string;
  /** A backup of the same VM that both repositories have, with its id in each. Only what differs from it is read. */
  readonly parent: { readonly backup: string; readonly copy: string } | null;
}

/** The first argument of each call is an address. */
export interface BackupRepositories {
  /** With `create`, a directory that is empty or missing (but not its parent) becomes a repository, encrypted if the
   * address has a key file. No other call creates anything. */
  open(at: RepositoryAddress, options: { readonly create: boolean }): Promise<RepositoryInfo>;
  /** The backup is listed only once it is complete and durable. `confirm` is called when all is read, and prevents that
   * by rejecting. What a failed call has stored is reused by the next one for that VM, on any host. It reads back a slice
   * of what it reuses, and rejects with `backup-damaged` if it finds damage too late to avoid it. The next call avoids it. */
  write(
    at: RepositoryAddress,
    source: BackupSource,
    onProgress: OnProgress,
    confirm?: () => Promise<void>,
  ): RepositoryJob<WrittenBackup>;
  /** Rejects with `name-in-use` if `to` has the backup already. */
  copy(
    from: RepositoryAddress,
    to: RepositoryAddress,
    step: CopyStep,
    onProgress: OnProgress,
  ): RepositoryJob<WrittenBackup>;
  /** Tries to read and to write, and leaves nothing. */
  probe(at: RepositoryAddress): Promise<RepositoryProbe>;
  /** Afterwards exactly these keys, in base64, open the encrypted repository. */
  setKeys(at: RepositoryAddress, keys: readonly string[]): Promise<null>;
  /** The locks cost a request for each backup. With the id of a VM, what is not of that VM's lineage may be left out, which
   * spares reading it. */
  list(
    at: RepositoryAddress,
    detail?: 'with locks' | { readonly vm: string },
  ): Promise<BackupList & Pick<PruneResult, 'locked'>>;
  /** How the readable backups differ from those with these ids. */
  news(at: RepositoryAddress, known: readonly string[]): Promise<BackupNews>;
  read(at: RepositoryAddress, backup: string): Promise<BackupDetail>;
  /** This and `download` may wait for a small VM to boot. They also reject with `unknown-file` or `files-unreadable`. */
  listFiles(at: RepositoryAddress, backup: string, request: FileListRequest): Promise<FileList>;
  download(at: RepositoryAddress, backup: string, request: DownloadRequest): Promise<FileDownload>;
  /** The PNG file of the backup's last test; null if there is none. */
  readScreenshot(at: RepositoryAddress, backup: string): Promise<Uint8Array | null>;
  writeScreenshot(at: RepositoryAddress, backup: string, png: Uint8Array): Promise<null>;
  /** A pin that resolves keeps every prune from the backup. It rejects with `conflict` if one has begun to remove it. */
  annotate(at: RepositoryAddress, backup: string, change: Annotation): Promise<null>;
  /** The last handover of each VM that has one. With `origins`, those of other VMs may be left out. */
  handovers(at: RepositoryAddress, origins?: readonly string[]): Promise<readonly Handover[]>;
  /** Adds the entry unless its number is taken, and resolves with the entry that has the number. */
  addHandover(at: RepositoryAddress, entry: Handover): Promise<Handover>;
  /** Reads and checks all their data, and marks what is damaged, so that no later backup reuses it. */
  verify(
    at: RepositoryAddress,
    backups: readonly string[],
    onProgress: OnProgress,
  ): RepositoryJob<VerifyResult>;
  /** Removes these backups, unless they are pinned, and what crashed ones have left, and frees the data that no other backup or reader uses. What
   * the next attempt of an interrupted backup can reuse stays for 36 hours, except with `pruneInterrupted`. `withdraw` only
   * removes the backups, and leaves the *sweep* for unused data, which reads a file of every backup, to a later prune. */
  prune(
    at: RepositoryAddress,
    backups: readonly string[],
    scope?: 'pruneInterrupted' | 'withdraw',
  ): RepositoryJob<PruneResult>;
  /** Until `work` ends, `read` and `restore` find these backups even if a prune removes them, provided that this host may
   * write to the repository. It is for work of several calls: a single one holds its backup itself. */
  holding<Result>(
    at: RepositoryAddress,
    backups: readonly string[],
    work: () => Promise<Result>,
  ): Promise<Result>;
  /** Writes disks of the backup, by name, to exports where those differ, and flushes them. Each chunk is checked first.
   * The result has what was lost or what the backup lacks; null: nothing. */
  restore(
    at: RepositoryAddress,
    backup: string,
    targets: readonly TargetDisk[],
    onProgress: OnProgress,
    options?: RestoreOptions,
  ): RepositoryJob<Losses | null>;
  pin(at: RepositoryAddress, pin: Pin, isPinned: boolean): Promise<void>;
  /** Renews the pin, and writes the backup into the gaps. It reports the gaps that are left of each disk that it has begun.
   * Those in the result are damaged. It slows down while `serve` keeps a guest of this host waiting. */
  fill(
    at: RepositoryAddress,
    pin: Pin,
    targets: readonly UnfilledDisk[],
    onFlushed: (left: RestoreProgress) => void,
  ): RepositoryJob<RestoreProgress>;
  /** Serves disks of the backup at these sockets, until it is cancelled or the repository fails. A read gets an error only
   * for damage. */
  serve(
    at: RepositoryAddress,
    backup: string,
    disks: readonly NbdDisk[],
    onDamage: (damage: string) => void,
  ): RepositoryJob<never>;
}
