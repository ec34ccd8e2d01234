// What is known of the changes to a VM's disks since its last backups, and how that knowledge follows the VM's lock. See
// docs/internals/protocols/changed-blocks.md.

import type { Epoch, HostId, ObjectId } from '../ids.ts';
import type { LockUse } from '../record.ts';

/** Keys in the backups' part of a VM's metadata: its `IdleTracks`, and the number of its `disk accept` requests. */
export const idleTracksKey = 'changes';
export const acceptancesKey = 'acceptances';

/** Each costs a bitmap per disk. */
const maxTracks = 4;

/** A file with the changes up to the end of one guest's process. No name is ever used for two contents. */
export type ChangesFile = { readonly host: HostId; readonly epoch: Epoch; readonly id: string };

/** The id of the file that a guest leaves when it stops. Every other id is that of a migration's attempt. */
export const endFileId = 'end';

export type TrackedDisk = {
  /** Null for a disk outside the built-in store. */
  readonly object: ObjectId | null;
  readonly sizeBytes: number;
  /** Only an RBD image has it: its stamp when the VM was last known to be its only writer, or null if there is none. */
  readonly stamp?: string | null;
};

/** Whether a write to the disk would be noticed while its VM is off. That is not so for a file. */
export const outlastsGuest = (_name: string, { object, stamp }: TrackedDisk): boolean =>
  object !== null || stamp !== undefined;

/** The changes since one backup are those in `file`, and those in the running guest's bitmap. */
export type Track = {
  /** The id of a repository. */
  readonly consumer: string;
  /** The id of the backup. */
  readonly since: string;
  /** The VM's count of acceptances before that backup. */
  readonly acceptances: number;
  readonly disks: Readonly<Record<string, TrackedDisk>>;
  /** Absent: no guest has ended since the backup. */
  readonly file?: ChangesFile;
};

/** The tracks of a VM without a guest. */
export type IdleTracks = {
  /** They have all changes up to the end of this epoch of the lock. */
  readonly epoch: Epoch;
  readonly tracks: readonly Track[];
  /** Who took the lock next. Absent: nobody, or an older release. */
  readonly takenBy?: 'guest' | 'writer';
};

export const bitmapOf = ({ since }: Pick<Track, 'since'>): string => `since-${since}`;

/** Replaces the consumer's track. The oldest one goes if there are too many. */
export function withTrack(tracks: readonly Track[], track: Track): Track[] {
  const others = tracks.filter(({ consumer }) => consumer !== track.consumer);
  return [...others, track].slice(-maxTracks);
}

export function withDisks(
  track: Track,
  isKept: (name: string, disk: TrackedDisk) => boolean,
): Track {
  const disks = Object.entries(track.disks).filter(([name, disk]) => isKept(name, disk));
  return { ...track, disks: Object.fromEntries(disks) };
}

interface NewLock {
  readonly epoch: Epoch;
  readonly use: LockUse | undefined;
  /** Its holder changes nothing that a guest would read. */
  readonly keepsData: boolean;
  /** Any holder may write: it may complete a revert that was begun, or update a standby VM beside its readers. */
  readonly isOpenToAll: boolean;
}

/** Part of the commit that takes a lock. Only a holder that keeps the data moves the tracks on to its epoch. */
export function afterLock(idle: IdleTracks, lock: NewLock): IdleTracks {
  if (idle.epoch !== lock.epoch - 1) return idle;
  if (lock.isOpenToAll) return { ...idle, takenBy: 'writer' };
  if (lock.keepsData) return { ...idle, epoch: lock.epoch };
  return { ...idle, takenBy: lock.use === undefined ? 'guest' : 'writer' };
}

/** The tracks that are whole for a reader of the stopped VM under this epoch. */
export function tracksWhileOff(idle: IdleTracks | null, epoch: Epoch): readonly Track[] {
  return idle?.epoch === epoch ? idle.tracks : [];
}

/** The tracks that the guest of this epoch may continue. */
export function tracksForGuest(idle: IdleTracks | null, epoch: Epoch): readonly Track[] {
  return idle?.epoch === epoch - 1 && idle.takenBy === 'guest' ? idle.tracks : [];
}
