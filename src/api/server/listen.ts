// Listens on a Unix socket that only its owner can open. The mode must be right at `bind`: a later chmod would leave a
// gap in which anybody could connect. A stale socket of a killed daemon is replaced; a live socket, or any other file,
// is left alone.

import { chmodSync } from 'node:fs';
import { lstat, mkdir, unlink } from 'node:fs/promises';
import { type Server } from 'node:net';
import { dirname } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import { answers } from '../../platform/linux/socket-probe.ts';

/** `sun_path` of Linux has 108 bytes with the final NUL; Node cuts longer paths silently. */
const maxSocketPathBytes = 107;

/** Linux refuses a connection to a Unix socket at once if so many wait to be accepted. */
const backlog = 4096;

function checkSocketPath(path: string): void {
  const bytes = Buffer.byteLength(path);
  if (bytes <= maxSocketPathBytes) return;
  throw new HoldfastError(
    'bad-request',
    `The socket path ${path} has ${bytes} bytes: Linux allows at most ${maxSocketPathBytes}. ` +
      'Choose a folder with a shorter path.',
  );
}

export async function listenPrivately(server: Server, path: string): Promise<void> {
  checkSocketPath(path);
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await removeStaleSocket(path);
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.once('listening', () => {
      server.off('error', reject);
      server.on('error', () => {}); // of single connections that could not be accepted
      resolve();
    });
    // The umask belongs to the whole process, but `listen` binds before it returns, and 077 harms no
    // file that another thread creates in between.
    const previous = process.umask(0o077);
    try {
      server.listen(path, backlog);
      chmodSync(path, 0o600);
    } catch {
      // Not bound: the error event says why.
    } finally {
      process.umask(previous);
    }
  });
}

async function removeStaleSocket(path: string): Promise<void> {
  const found = await lstat(path).catch(() => null);
  if (found === null) return;
  if (!found.isSocket()) {
    throw new HoldfastError('bad-request', `${path} exists and is not a socket.`);
  }
  if (await answers(path)) {
    throw new HoldfastError('conflict', `Another daemon is already listening on ${path}.`);
  }
  await unlink(path);
}
