// Captures a guest's display through a separate QMP monitor, so that a screenshot never blocks the driver's monitor.

import { constants } from 'node:fs';
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import { QmpClient } from '../qmp/qmp.ts';
import { guestFailed, type RunFiles, readLaunch } from '../run-files.ts';

/** Returns the content of a PNG file that has no name any more. Only one capture of a guest may run at a time. */
export async function captureScreen(
  files: RunFiles,
  options: { readonly clock: Clock; readonly log: Log },
  signal: AbortSignal,
): Promise<Readable> {
  const filename = join(files.dir, 'screen.png');
  const written = join((await readLaunch(files))?.jail ?? files.dir, 'screen.png');
  const monitor = await QmpClient.connect(files.screenSocket, options, { event() {}, closed() {} });
  let png: Readable;
  try {
    await monitor.execute('screendump', { filename, format: 'png' });
    png = await readRegularFile(written);
  } finally {
    monitor.close();
    await rm(written, { force: true }).catch(() => {}); // the next capture overwrites it
  }
  if (signal.aborted) png.destroy();
  return png;
}

/** The directory is QEMU's, which could have put a symbolic link or a FIFO there. */
async function readRegularFile(path: string): Promise<Readable> {
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  if ((await file.stat()).isFile()) return file.createReadStream();
  await file.close();
  throw guestFailed(`${path} is not a regular file`);
}
