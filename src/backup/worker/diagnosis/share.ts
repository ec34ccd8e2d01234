// Explains the state of a repository's directory from the file system that it is on.

import { statfsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import type { RepositoryProbe } from '../../../model/backup/named-repository.ts';

/** By the magic numbers of statfs(2). */
const kinds: Readonly<Record<number, 'nfs' | 'smb' | 'memory'>> = {
  0x6969: 'nfs',
  0xff534d42: 'smb',
  0xfe534d42: 'smb',
  0x01021994: 'memory',
};

/** Of the nearest directory that can be seen. */
function kindAt(path: string): (typeof kinds)[number] | undefined {
  try {
    return kinds[statfsSync(path).type];
  } catch {
    return path === dirname(path) ? undefined : kindAt(dirname(path));
  }
}

/** What to do about an error number; undefined if nothing special is known. */
export function shareHint(
  errno: string,
  path: string,
  uid = process.geteuid?.(),
): string | undefined {
  if (errno === 'EROFS')
    return 'The share is mounted or exported read-only, which is enough only for a restore.';
  if (errno === 'ESTALE') return 'The export has changed on the NFS server. Mount the share again.';
  if (errno !== 'EACCES' && errno !== 'EPERM') return undefined;
  if (uid !== 0) return `Give user ${uid} read and write access to the directory and its files.`;
  const kind = kindAt(path);
  if (kind === 'smb') return 'On the SMB server, give the user of the mount read and write access.';
  const remedy =
    'make `nobody` the owner of the directory and its files, or export it with `no_root_squash`.';
  return kind === 'nfs'
    ? `The NFS server maps root to another user (\`root_squash\`). On the server, ${remedy}`
    : `The share refuses root. With NFS, ${remedy}`;
}

export function describeShare(path: string): Omit<RepositoryProbe, 'backups'> {
  const { type, bavail, bsize } = statfsSync(path);
  const notes: string[] = [];
  if (kinds[type] === 'memory') {
    notes.push('The directory is in memory, so a reboot loses the backups.');
  } else if (statSync(path).dev === statSync('/').dev) {
    notes.push(
      "The directory works, but it is on this host's root file system and not on a mounted share, so the backups are lost with that disk.",
    );
  }
  return { freeBytes: bavail * bsize, notes };
}
