// A VM's snapshots, which form a line. Its definition lists them, and their storage is among its disk objects. See
// docs/internals/protocols/snapshots.md.

import { type DiskMark } from './disk-mark.ts';
import type { DiskAttachment } from './disk-settings.ts';
import type { RecoveryPoint } from './standby-mark.ts';

/** The entry in a record's `needs`. */
export const snapshotsNeed = 'snapshots';

export const maxSnapshots = 32;
export const maxDescriptionLength = 200;

const dayMs = 86_400_000;
export const expiryLimits = { minMs: 1000, maxMs: 3650 * dayMs };
/** The status warns of an older snapshot that has no expiry, unless the setting `snapshotWarning` has another time. */
export const defaultWarningMs = 7 * dayMs;

/** A key in the metadata of the runner's service. It is true while a snapshot `hasWork`, so that hosts notice. */
export const snapshotWorkKey = 'snapshotWork';

/** Only a `ready` snapshot may be read or reverted to. Whoever holds the VM's lock ends the other states: it removes a
 * snapshot whose creation was interrupted, and completes a revert or a removal. */
export const snapshotStates = ['creating', 'ready', 'reverting', 'removing'] as const;
export type SnapshotState = (typeof snapshotStates)[number];

export interface Snapshot<Settings> {
  /** Greater than that of any earlier snapshot of the VM, also of a removed one. */
  readonly id: number;
  readonly name: string;
  readonly state: SnapshotState;
  /** Wall-clock time. */
  readonly createdAtMs: number;
  readonly description?: string;
  /** Absent: it stays until a user removes it. */
  readonly expiry?: SnapshotExpiry;
  /** `frozen`: the guest agent had frozen the file systems. `running`: as after a power cut. */
  readonly guest: 'off' | 'running' | 'frozen';
  /** The hardware that the VM had. */
  readonly settings: Settings;
  /** Of the disks that did not have the default one. */
  readonly attachments?: Readonly<Record<string, DiskAttachment>>;
  /** The guest's memory is in the snapshot's object with the media `memory`. */
  readonly hasMemory?: true;
  /** The size of each hard disk that the VM had; null for an optional one that was missing, and is skipped. Absent: as the
   * VM has them now. */
  readonly disks?: Readonly<Record<string, number | null>>;
  /** Why its removal was stopped. It stays `removing`, and nothing is merged until a user asks again. */
  readonly stopped?: string;
  /** Marks the temporary snapshot from which a linked clone is made. It never becomes `ready`. */
  readonly isForClone?: true;
  /** While it is `reverting`: the present state is to go to the recycle bin, and nothing of it has been changed yet. */
  readonly keeps?: KeptByRevert<Settings>;
  /** Marks the temporary snapshot by which RBD images get their content from before a revert back. It goes from `reverting`
   * to `removing`. */
  readonly isForUndo?: true;
  /** The backup whose content it has, if it was taken of a standby VM. */
  readonly recovery?: RecoveryPoint;
  /** Its content is still being copied from this backup. */
  readonly restore?: RestoreSource;
  /** The former `restore`, if a disk is on Ceph: the restore then lasts until the snapshot is merged. */
  readonly restored?: RestoreSource;
}

/** See src/model/storage/snapshot-expiry.ts. */
export interface SnapshotExpiry {
  /** Counted from the commit that has made the snapshot `ready`, or has set this. */
  readonly afterMs: number;
  /** Greater than that of any earlier expiry of the snapshot. */
  readonly serial: number;
}

/** What the first commit of a revert changes in the definition. */
export interface KeptByRevert<Settings>
  extends Pick<Snapshot<Settings>, 'settings' | 'attachments'> {
  readonly mark: DiskMark;
  /** The ids of the later snapshots that were `ready`. */
  readonly ready: readonly number[];
}

/** See src/model/backup/live-restore.ts. */
export interface RestoreSource {
  /** The repository, by path or name. */
  readonly at: { readonly path: string; readonly keyFile?: string };
  readonly backup: string;
  /** The sizes of the hard disks and ISO images that are filled from it. */
  readonly disks: Readonly<Record<string, number>>;
  /** The restore has given an existing VM the disks and firmware state of these names. */
  readonly replaces?: readonly string[];
  /** By this much the replaced disks and snapshots are larger. It counts against the quota, because a cancellation brings them back. */
  readonly reservedBytes?: number;
  /** A user has given up this much of them. */
  readonly acceptedBytes?: number;
}

export function liveRestoreOf(
  spec: { readonly snapshots?: readonly Snapshot<unknown>[] } | undefined,
): RestoreSource | null {
  return spec?.snapshots?.[0]?.restore ?? null;
}

/** Like `liveRestoreOf`, but also while the guest's writes are being merged into RBD images. */
export function unfinishedRestoreOf(
  spec: { readonly snapshots?: readonly Snapshot<unknown>[] } | undefined,
): RestoreSource | null {
  return liveRestoreOf(spec) ?? spec?.snapshots?.[0]?.restored ?? null;
}

/** The hard disks that a revert to the snapshot removes. */
export function disksAddedSince(
  disks: readonly { readonly name: string }[],
  { disks: sizes }: Pick<Snapshot<unknown>, 'disks'>,
): string[] {
  const covered = disks.filter((disk) => !('media' in disk || 'scratch' in disk));
  return covered.map(({ name }) => name).filter((name) => sizes !== undefined && !(name in sizes));
}

export function hasWork({ state, stopped }: Snapshot<unknown>): boolean {
  return state !== 'ready' && stopped === undefined;
}

/** Disk objects that the guest does not see as disks. `layer`: what was written to a disk since a
 * snapshot. `saved`: a snapshot's copy of `efivars` or `tpm`. `memory`: the guest's saved memory. `removed`: a
 * former hard disk, which only snapshots have. */
export const snapshotMedia = ['layer', 'saved', 'memory', 'removed'] as const;
export type SnapshotMedia = (typeof snapshotMedia)[number];

/** The fields of a disk object with one of `snapshotMedia`. */
export interface SnapshotPart {
  /** The id of the snapshot that it is deleted with. */
  readonly snapshot?: number;
  /** The disk that it is a layer or a copy of. */
  readonly of?: string;
  /** The layer is an overlay. Absent: it is a qcow2 image. */
  readonly overlay?: true;
  /** The layer has left its chain, because the one below has all its data. It is served until the guest has closed it. */
  readonly merged?: true;
}

/** The store lays an `overlay` over its disk, and the hypervisor a `qcow2` image. */
export type LayerKind = 'overlay' | 'qcow2';

export function layerKindOf({ overlay }: SnapshotPart): LayerKind {
  return overlay === true ? 'overlay' : 'qcow2';
}

/** The name of a snapshot's object: `of` is a disk, `efivars`, `tpm` or `memory`. */
export function partName(of: string, snapshot: number): string {
  return `${of}-s${snapshot}`;
}

/** The name that a snapshot has in each of the VM's RBD images. */
export function rbdSnapshotName(vm: string, snapshot: number): string {
  return `holdfast-${vm}-s${snapshot}`;
}

/** The id of the VM's snapshot that an RBD snapshot of this name belongs to; null if it is not the VM's. */
export function rbdSnapshotId(vm: string, name: string): number | null {
  const id = Number(/-s(\d{1,15})$/.exec(name)?.[1]);
  return name === rbdSnapshotName(vm, id) && !Number.isNaN(id) ? id : null;
}
