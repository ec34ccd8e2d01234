// Atomic replacement of a small file: write a temporary file, sync it, and rename it over the target. After a crash at
// any moment the file has either its old or its new content.

import { open, readFile, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import { withFile } from '../../model/primitives/with-file.ts';
import type { SmallFile } from '../../ports/small-file.ts';

/** Makes the names in a folder durable. */
export function syncFolder(path: string): Promise<void> {
  return withFile(open(path, 'r'), (folder) => folder.sync());
}

/** Replaces the file's content atomically and durably. One writer per file at a time. Rejects with
 * `disk-full` or `disk-error`; the old content is still there then. */
export async function writeFileDurably(
  path: string,
  content: string | Uint8Array,
  mode = 0o600,
): Promise<void> {
  const draft = join(dirname(path), `.${basename(path)}.new`);
  try {
    await rm(draft, { force: true }); // left by a writer that was killed; its mode may differ
    await withFile(open(draft, 'wx', mode), async (file) => {
      await file.writeFile(content);
      await file.sync();
    });
    await rename(draft, path);
  } catch (error) {
    await rm(draft, { force: true }).catch(() => undefined);
    const { code, message } = error as NodeJS.ErrnoException;
    const kind = code === 'ENOSPC' || code === 'EDQUOT' ? 'disk-full' : 'disk-error';
    throw new HoldfastError(kind, `writing ${path}: ${message}`, { cause: error });
  }
  await syncFolder(dirname(path));
}

/** The file at this path, which need not be there yet. */
export function smallFile(path: string): SmallFile {
  return {
    async read() {
      try {
        return await readFile(path, 'utf8');
      } catch (error) {
        const { code, message } = error as NodeJS.ErrnoException;
        if (code === 'ENOENT') return null;
        throw new HoldfastError('disk-error', `reading ${path}: ${message}`, { cause: error });
      }
    },
    write: (content) => writeFileDurably(path, content),
  };
}
