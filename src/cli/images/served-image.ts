// A new image file behind qemu-nbd, so that an NBD client can write any of QEMU's formats.

import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { HoldfastError } from '../../model/errors.ts';
import { makeTemporaryFolder } from '../../platform/disk/temporary-folder.ts';
import { type ImageFormat, qemuImg } from '../../platform/images/qemu-img.ts';
import { syncPath } from './image-file.ts';

const pollMs = 10;

function failed(stderr: string): HoldfastError {
  const code = stderr.includes('No space left') ? 'disk-full' : 'disk-error';
  return new HoldfastError(code, `The image cannot be written: ${stderr.trim()}`, {
    hint: '',
  });
}

/** Makes the file, whose path is absolute, an empty image. `fill` must connect once, to the export without a name. */
export async function withServedImage<Result>(
  file: string,
  format: ImageFormat,
  sizeBytes: number,
  fill: (socket: string) => Promise<Result>,
): Promise<Result> {
  const created = await qemuImg(['create', '-f', format, file, String(sizeBytes)], () => {});
  if (created.status !== 0) throw failed(created.stderr);
  await using folder = await makeTemporaryFolder('holdfast-export-');
  const [socket, pidFile] = [join(folder.path, 'image.sock'), join(folder.path, 'pid')];
  const options = [`--format=${format}`, `--socket=${socket}`, `--pid-file=${pidFile}`];
  const server = spawn('qemu-nbd', [...options, '--cache=writeback', file], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  let output = '';
  server.stderr.on('data', (data: Buffer) => (output += data.toString()));
  server.on('error', ({ message }) => (output += message));
  const ended = new Promise<number | null>((resolve) => server.on('close', resolve));
  try {
    while (!existsSync(pidFile)) {
      if ((await Promise.race([ended, sleep(pollMs, 'alive')])) !== 'alive') throw failed(output);
    }
    const result = await fill(socket);
    // It closes the image and exits when its client has left.
    if ((await ended) !== 0) throw failed(output || 'qemu-nbd was killed');
    await syncPath(file);
    return result;
  } finally {
    server.kill('SIGKILL');
    await ended;
  }
}
