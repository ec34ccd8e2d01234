// Files that are open for one piece of work.

import type { FileHandle } from 'node:fs/promises';

/** Closes the file when the work has finished or failed. */
export async function withFile<Result>(
  opening: Promise<FileHandle>,
  work: (file: FileHandle) => Promise<Result>,
): Promise<Result> {
  const file = await opening;
  try {
    return await work(file);
  } finally {
    await file.close();
  }
}
