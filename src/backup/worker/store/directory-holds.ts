// A hold in a directory is the file `incoming/ID.READER`. While it is fresh, a prune leaves the backup in `removed/`, with
// its references. Its age is measured by the share's clock, so those of the hosts do not matter.

import { randomBytes } from 'node:crypto';
import { closeSync, constants, lstatSync, openSync, unlinkSync } from 'node:fs';
import { append, attempt, gone, makeDirectory, mark, unless } from '../files.ts';
import type { Directory } from './directory.ts';
import { abandonedAfterMs } from './store.ts';

const holdName = /^\d{8}-\d{6}-[0-9a-f]{8}\.[0-9a-f]{24}$/;
const backupOf = (name: string): string => name.slice(0, name.indexOf('.'));

export function placeHold(directory: Directory, id: string, reader: string): void {
  directory.assertPresent();
  attempt(() => makeDirectory(directory.path('incoming')));
  const flags =
    constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  const descriptor = openSync(directory.path('incoming', `${id}.${reader}`), flags, 0o600);
  try {
    // A write is dated by the share. On a full one it fails, and the file holds the backup for an hour.
    append(descriptor, Buffer.from('\n'));
  } finally {
    closeSync(descriptor);
  }
}

export function releaseHold(directory: Directory, id: string, reader: string): void {
  unless(gone, () => unlinkSync(directory.path('incoming', `${id}.${reader}`)));
}

export function isHeld(directory: Directory, id: string): boolean {
  return directory.names('incoming', holdName).some((name) => backupOf(name) === id);
}

/** Deletes the holds of dead readers, and returns the backups that the others hold. */
export function expireHolds(directory: Directory): Set<string> {
  const held = new Set<string>();
  let nowMs: number | undefined;
  for (const name of directory.names('incoming', holdName)) {
    const path = directory.path('incoming', name);
    const status = lstatSync(path, { throwIfNoEntry: false });
    if (status === undefined) continue;
    nowMs ??= timeOfShare(directory);
    if (Math.abs(nowMs - status.mtimeMs) < abandonedAfterMs) held.add(backupOf(name));
    else attempt(() => unlinkSync(path));
  }
  // Holds also seem to be gone while the share is being mounted again.
  directory.assertPresent();
  return held;
}

/** This host's time, if the share is too full for a file. The file is a hold on no backup, so one that stays expires. */
function timeOfShare(directory: Directory): number {
  const name = `00000000-000000-00000000.${randomBytes(12).toString('hex')}`;
  const path = directory.path('incoming', name);
  let nowMs = Date.now();
  attempt(() => {
    mark(path);
    nowMs = lstatSync(path).mtimeMs;
    unlinkSync(path);
  });
  return nowMs;
}
