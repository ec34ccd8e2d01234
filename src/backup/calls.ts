// The messages between the daemon and a backup worker, which carries out one call at a time.

import {
  type Annotation,
  type BackupDetail,
  type BackupList,
  type BackupNews,
  type PruneResult,
  type RepositoryAccess,
  type RepositoryInfo,
  type VerifyResult,
  type WrittenBackup,
} from '../model/backup/backup.ts';
import type { Handover } from '../model/backup/handover.ts';
import type { RestoreProgress } from '../model/backup/live-restore.ts';
import type { Losses } from '../model/backup/losses.ts';
import type { RepositoryProbe } from '../model/backup/named-repository.ts';
import type { ErrorData } from '../model/errors.ts';
import type {
  BackupSource,
  CopyStep,
  NbdDisk,
  OnProgress,
  Pin,
  RestoreOptions,
  TargetDisk,
  UnfilledDisk,
} from '../ports/backup-repositories.ts';

/** How this host runs libguestfs. */
export interface FileHelper {
  readonly host: string;
  readonly guardPath: string;
  /** Of `guard --tool`. Null: this host jails no guest. */
  readonly jailOptions: readonly string[] | null;
  readonly hasKvm: boolean;
  readonly cacheDir: string;
}

export interface Hold {
  /** 24 hex digits, which are random unless it is a pin. */
  readonly reader: string;
  readonly backups: readonly string[];
}

export interface Calls {
  open: { args: { readonly create: boolean }; result: RepositoryInfo };
  write: { args: BackupSource; result: WrittenBackup };
  probe: { args: null; result: RepositoryProbe };
  setKeys: { args: readonly string[]; result: null };
  copy: { args: CopyStep & { readonly from: RepositoryAccess }; result: WrittenBackup };
  list: { args: 'with locks' | null; result: BackupList & Pick<PruneResult, 'locked'> };
  listVm: { args: string; result: BackupList };
  /** Serves the backup's files in `folder` (file-channel.ts), from its request for confirmation until it is cancelled. */
  browse: {
    args: { readonly backup: string; readonly folder: string; readonly helper: FileHelper };
    result: never;
  };
  news: { args: readonly string[]; result: BackupNews };
  read: { args: string; result: BackupDetail };
  readScreenshot: { args: string; result: string | null };
  writeScreenshot: { args: { readonly backup: string; readonly png: string }; result: null };
  annotate: { args: Annotation & { readonly backup: string }; result: null };
  handovers: { args: readonly string[] | null; result: readonly Handover[] };
  addHandover: { args: Handover; result: Handover };
  verify: { args: readonly string[]; result: VerifyResult };
  prune: { args: readonly string[]; result: PruneResult };
  /** A prune that also gives up the checkpoints of interrupted backups. */
  pruneInterrupted: Calls['prune'];
  /** A prune that frees nothing. */
  withdraw: Calls['prune'];
  hold: { args: Hold; result: undefined };
  release: { args: Hold; result: undefined };
  fill: { args: Pin & { readonly targets: readonly UnfilledDisk[] }; result: RestoreProgress };
  serve: { args: { readonly backup: string; readonly disks: readonly NbdDisk[] }; result: never };
  restore: {
    args: {
      readonly backup: string;
      readonly targets: readonly TargetDisk[];
    } & RestoreOptions;
    result: Losses | null;
  };
}

export type Request = {
  [Name in keyof Calls]: {
    readonly name: Name;
    readonly at: RepositoryAccess;
    readonly args: Calls[Name]['args'];
  };
}[keyof Calls];

/** What the daemon tells a worker about its call. */
export type Order =
  | 'cancel'
  | 'confirmed'
  | { readonly pauseMs: number }
  /** The call's share of the host's threads. */
  | { readonly threads: number };

/** What the calls of a live restore report. */
export interface LiveProgress {
  readonly filled?: RestoreProgress;
  /** For how long the guest has waited for reads so far. */
  readonly waitedMs?: number;
  readonly damage?: string | undefined;
}

export type Progress = Parameters<OnProgress>[0] & LiveProgress;

/** Progress is also the sign of life. */
export type Reply =
  /** The worker has the request, and has not touched the repository yet. */
  | { readonly hasBegun: true }
  | { readonly progress: Progress }
  /** The worker waits for `confirmed` or `cancel`. */
  | { readonly wantsConfirmation: true }
  | { readonly value: unknown }
  | ErrorData;
