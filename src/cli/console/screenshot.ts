// `holdfast vm screenshot`: saves a VM's display as a PNG file, whole or not at all.

import { randomBytes } from 'node:crypto';
import { realpath, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ConsoleClient } from '../../api/client/console.ts';
import { UsageError } from '../shell/failure.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';

/** `file` is `-` for standard output. */
export async function saveScreenshot(session: Session, vm: string, file: string): Promise<void> {
  if (file === '-' && process.stdout.isTTY) {
    throw new UsageError('Standard output is a terminal.', 'Redirect it, or name a file.');
  }
  const png = await new ConsoleClient(await session.client(), session.io.closed).screenshot(vm);
  if (file === '-') return void process.stdout.write(png);
  await replaceFile(file, png);
  // The IHDR chunk comes first in every PNG file.
  const [width, height] = [png.readUInt32BE(16), png.readUInt32BE(20)];
  const saved = { file, width, height, sizeBytes: png.length };
  session.print(saved, () => `Saved the display of ${vm} to ${file} (${width}x${height}).\n`);
}

export async function replaceFile(file: string, bytes: Buffer): Promise<void> {
  if ((await stat(file).catch(() => null))?.isFile() === false) {
    throw new UsageError(
      `${file} is not a regular file.`,
      'Name a file, or - for standard output.',
    );
  }
  const target = await realpath(file).catch(() => file);
  const temporary = join(dirname(target), `.screenshot-${randomBytes(6).toString('hex')}`);
  using _signals = interruption('The screenshot'); // postponed, so that no temporary file stays
  try {
    await writeFile(temporary, bytes, { flag: 'wx' });
    await rename(temporary, target);
  } catch (error) {
    await rm(temporary, { force: true }).catch(() => {});
    if (error instanceof Error)
      error.message = `Cannot write ${file}: ${error.message.split(',')[0]}`;
    throw error;
  }
}
