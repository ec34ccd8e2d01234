// Folders for sockets and small files. `/tmp` is often on the root file system, which may be full or read-only just when
// a disk has to be exported or a daemon restarted. The folder is then made in memory.

import { mkdtempDisposable, statfs } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const neededBytes = 4 * 2 ** 20;

/** Makes a new folder that only this user can access. `await using` removes it. */
export async function makeTemporaryFolder(prefix: string) {
  for (const parent of [tmpdir(), '/run', '/dev/shm']) {
    try {
      const { bavail, bsize } = await statfs(parent);
      if (bavail * bsize >= neededBytes) return await mkdtempDisposable(join(parent, prefix));
    } catch {
      // The next place may do.
    }
  }
  return mkdtempDisposable(join(tmpdir(), prefix));
}
