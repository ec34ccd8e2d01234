// A backup: a VM's definition and disks at one instant, in a repository. Each backup is complete by itself, and shares
// unchanged data with others. docs/internals/backup-format.md describes the files.

import type { Consistency } from '../capture/capture.ts';
import type { JsonValue } from '../json.ts';
import { labelRule } from '../names.ts';
import type { Position } from '../vm/moment.ts';
import type { Handover } from './handover.ts';
import type { Losses } from './losses.ts';

/** The unit of deduplication, and the best granularity for a dirty bitmap. */
export const chunkBytes = 64 * 1024;

/** Backups read back the data that they reuse: all of it within so many days. Downloads from a bucket often cost money. */
export const readBackLimits = { days: { directory: 7, bucket: 30 }, leastBytes: 64 * 2 ** 20 };

export const backupIdPattern = '^[0-9]{8}-[0-9]{6}-[0-9a-f]{8}$';

/** `randomHex` has at least 8 digits. Ids sort by time, and one is never used twice, even after a failure. */
export function newBackupId(wallTimeMs: number, randomHex: string): string {
  // oxlint-disable-next-line no-restricted-globals -- it formats the given time, and reads no clock
  const time = new Date(wallTimeMs).toISOString().slice(0, 19);
  return `${time.replaceAll(/[-:]/g, '').replace('T', '-')}-${randomHex.slice(0, 8)}`;
}

/** Where a repository is. Both paths are absolute, on the host that uses them. */
export type RepositoryAddress = {
  readonly path: string;
  /** Absent: the repository is not encrypted. */
  readonly keyFile?: string;
  /** Instead of `keyFile`: it has the key of the repository with this name. */
  readonly keyOf?: string;
  /** The id that the repository must have; absent: any. */
  readonly id?: string;
};

/** How to reach a bucket. Credentials come from here only. */
export type S3Settings = {
  readonly endpoint: string;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Of temporary credentials. */
  readonly sessionToken?: string;
  /** The bucket is named in the host, as `BUCKET.ENDPOINT`. Absent: in the path. */
  readonly virtualHost?: boolean;
  /** PEM. Absent: the system's authorities. */
  readonly caCertificate?: string;
  /** With Object Lock, nothing can destroy a backup for this many days. */
  readonly lockDays?: number;
};

/** An address with the settings of its named repository. `path` may be `s3://bucket/prefix`. It has secrets, so it goes
 * only to the worker: never into a record, task, event or log. */
export type RepositoryAccess = RepositoryAddress & {
  /** The content of a key file, in base64. */
  readonly key?: string;
  readonly s3?: S3Settings;
  readonly maxBytesPerSecond?: number;
  /** A user has just given these settings, so a server that fails is probably the wrong one. It is never saved. */
  readonly isTrial?: boolean;
};

export type RepositoryInfo = { readonly id: string; readonly encrypted: boolean };

/** What the creator of a backup says about it. */
export type BackupHeader = {
  /** From `newBackupId`. */
  readonly id: string;
  readonly vm: string;
  readonly vmName: string;
  readonly cluster: string;
  /** Absent before release 0.5.0. */
  readonly clusterId?: string;
  /** Its place among the backups of its lineage. Absent before release 0.5.0. */
  readonly position?: Position;
  /** The entry that `position` names, so that a log which has lost it is noticed. */
  readonly heldUnder?: Handover;
  /** The instant that it shows, in milliseconds since 1970. */
  readonly createdAt: number;
  readonly consistency: Consistency;
  /** The name of the VM's schedule that has made it, and may prune it. */
  readonly schedule: string | null;
};

export type BackupDisk = { readonly name: string; readonly sizeBytes: number };

export type Backup = BackupHeader & {
  /** From the VM's definition. */
  readonly project?: string;
  /** The first VM of its lineage; absent: `vm`. */
  readonly origin?: string;
  /** Only in a list: another copy of the VM has gone on from an earlier point. */
  readonly abandoned?: boolean;
  readonly disks: readonly BackupDisk[];
  /** What was read from the disks. */
  readonly readBytes: number;
  /** What it added to the repository. */
  readonly storedBytes: number;
  /** A dirty bitmap spared the reading of at least one disk. */
  readonly incremental: boolean;
  /** The last `verify` or `restore` found damage. */
  readonly damaged: boolean;
  /** The blocks that no replica could read, and that it has as zeros. Only its manifest lists all. Absent: none. */
  readonly lacks?: Losses;
  /** The optional disks of its VM that were inaccessible, and are not in it. Absent: none. */
  readonly missingDisks?: readonly string[];
  /** The disks that are not in it because they had `backup=no`. Absent: none. */
  readonly excludedDisks?: readonly string[];
  /** No prune removes it. */
  readonly pinned?: true;
  readonly note?: string;
};

export const maxBackupNoteLength = 500;

/** A change to what users attach to a finished backup. An absent key stays as it is, and an empty note removes the note. */
export type Annotation = { readonly pinned?: boolean; readonly note?: string };

export type WrittenBackup = Backup & {
  /** What interrupted attempts had stored already. It is no part of `storedBytes`. Absent: nothing. */
  readonly reusedBytes?: number;
  /** What it found damaged in the VM's previous backup, and so has not reused. Absent: nothing. */
  readonly avoidedDamage?: string;
};

/** The definition is a `VmSpec`, but untrusted. */
export type BackupDetail = { readonly backup: Backup; readonly definition: JsonValue };

export function projectIn(definition: JsonValue): Pick<Backup, 'project'> {
  const { project } = (definition ?? {}) as { project?: unknown };
  return typeof project === 'string' && labelRule.allows(project) ? { project } : {};
}

export type BackupList = {
  readonly repository: RepositoryInfo;
  /** Oldest first, by `inOrder`. */
  readonly backups: readonly Backup[];
  /** Backups whose manifest cannot be read. */
  readonly unreadable: readonly { readonly id: string; readonly text: string }[];
};

/** With the origin and the tags of its VM. */
export type LabelledBackup = Backup & { readonly origin: string; readonly tags: readonly string[] };

export type BackupNews = {
  readonly added: readonly LabelledBackup[];
  readonly removed: readonly string[];
};

/** Object Lock keeps it until then, in milliseconds since 1970. */
export type LockedBackup = { readonly id: string; readonly until: number };

export type PruneResult = {
  readonly freedBytes: number;
  /** The backups that could not be removed; absent: none. */
  readonly locked?: readonly LockedBackup[];
  /** The backups that stay because they are pinned; absent: none. */
  readonly pinned?: readonly string[];
  /** The removed backups whose data stays, because they are being read; absent: none. */
  readonly held?: readonly string[];
  /** How many unfinished backups keep their data for a next attempt; absent: none. */
  readonly resumable?: number;
};

export type BackupProblem = {
  /** The file, relative to the repository. */
  readonly file: string;
  /** The first bad chunk in that file; null if the file holds no chunks. */
  readonly chunk: string | null;
  readonly text: string;
  readonly backups: readonly string[];
};

export type VerifyResult = {
  /** How many backups were checked in full. */
  readonly backups: number;
  readonly readBytes: number;
  /** All backups that have a problem, also those that were not asked for. */
  readonly damaged: readonly string[];
  /** One per file; at most 100. */
  readonly problems: readonly BackupProblem[];
};

/** How many backups of a VM to keep. The rules add up. A period counts only if it has a backup. */
export type Retention = { readonly [Rule in (typeof retentionRules)[number]]?: number };

export const retentionRules = ['last', 'hourly', 'daily', 'weekly', 'monthly', 'yearly'] as const;

/** How many VMs one host restores at a time for the restore of a cluster. */
export const restoresPerHost = { default: 2, max: 8 } as const;
