// `mkdir -p`. Node's own promise-based recursive mkdir reports ENOENT whatever the real error is, even on a full or
// failing device.

import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';

/** Returns the outermost folder that had to be made, or null if all existed. Only their owner can access them. */
export async function makeFolder(path: string): Promise<string | null> {
  try {
    return await makeOne(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT' || dirname(path) === path) throw error;
  }
  const outermost = await makeFolder(dirname(path));
  const made = await makeOne(path);
  return outermost ?? made;
}

async function makeOne(path: string): Promise<string | null> {
  try {
    await mkdir(path, { mode: 0o700 });
    return path;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return null;
    throw error;
  }
}
