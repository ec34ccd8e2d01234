// Reads and rewrites the text of a host's configuration file.

import { chmod, chown, open, realpath, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { HoldfastError, isError } from '../model/errors.ts';
import { writeFileDurably } from '../platform/disk/durable-file.ts';
import { flock } from '../platform/linux/flock.ts';
import { readYamlText } from '../yaml/text-file.ts';

const lockRetryMs = 100;

export const readConfigText = (file: string): Promise<string> =>
  readYamlText(file, { what: 'a configuration file', maxBytes: 2 ** 20 });

export async function whileConfigLocked<Result>(
  configFile: string,
  change: () => Promise<Result>,
): Promise<Result> {
  const folder = dirname(resolve(configFile));
  await using handle = await open(folder).catch((error: unknown) => {
    throw new HoldfastError('bad-request', `${folder} cannot be read: ${String(error)}`);
  });
  // One at a time: otherwise two calls could read the same configuration, and one would overwrite what the other
  // changes.
  while (!flock(handle.fd, folder)) await pause(lockRetryMs);
  return await change();
}

const blockBytes = 4096;

/** Writes the configuration file, and keeps its mode, its owner and a symbolic link to it. If the main device is full, which may be why a device is being added, the file is
 * rewritten in place, within its last block. */
export async function writeConfig(path: string, text: string): Promise<void> {
  const file = await realpath(path);
  const { mode, uid, gid, size } = await stat(file);
  try {
    await writeFileDurably(file, text);
    // Only root may give a file away. Otherwise it stays private to its writer.
    await chown(file, uid, gid).then(
      () => chmod(file, mode),
      () => undefined,
    );
  } catch (error) {
    const bytes = Buffer.from(text);
    const allocatedBytes = Math.ceil(size / blockBytes) * blockBytes;
    if (!isError(error, 'disk-full') || bytes.length > allocatedBytes) throw error;
    await using handle = await open(file, 'r+');
    await handle.write(bytes, 0, bytes.length, 0);
    await handle.truncate(bytes.length);
    await handle.sync();
  }
}
