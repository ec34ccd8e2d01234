// Writes an image file, which appears under its name only when it is complete.

import { link, lstat, mkdtemp, open, rename, rm } from 'node:fs/promises';
import { basename, dirname, extname, join } from 'node:path';
import { Option } from '@commander-js/extra-typings';
import { exportFormats, formatOfName, type ImageFormat } from '../../platform/images/qemu-img.ts';
import { UsageError } from '../shell/failure.ts';

export interface ImageFile {
  /** Absolute. */
  readonly file: string;
  readonly format: ImageFormat;
  readonly overwrite: boolean;
}

export const formatOption = () =>
  new Option(
    '--format <format>',
    'image format (default: by extension; raw for .img or none)',
  ).choices(exportFormats);

/** Refuses an extension that promises another format than the file would get. */
export function formatFor(file: string, given: ImageFormat | undefined): ImageFormat {
  const extension = extname(file).toLowerCase();
  if (extension === '.ova') {
    const hint = 'Write a whole VM with `holdfast vm export NAME --ova FILE`.';
    throw new UsageError(`${file} would be an image of one disk, and not an OVA.`, hint);
  }
  const format = given ?? formatOfName(file) ?? (['', '.img'].includes(extension) ? 'raw' : null);
  if (format !== null) return format;
  const hint = `End it in .${exportFormats.join(', .')} or .img, or give --format.`;
  throw new UsageError(`The extension of ${file} names no format that can be written.`, hint);
}

/** `write` gets an empty file, and makes its content durable. */
export async function writeImageFile<Result>(
  request: Omit<ImageFile, 'format'>,
  write: (partial: string) => Promise<Result>,
): Promise<Result> {
  const { file, overwrite } = request;
  await assertWritable(request);
  const partial = await createPartial(file);
  try {
    const result = await write(partial);
    // Unlike a rename, a link fails if the name was taken meanwhile. Some file systems have no links.
    const linked = (): Promise<void> =>
      link(partial, file).catch(() => assertWritable(request).then(() => rename(partial, file)));
    await (overwrite ? rename(partial, file) : linked());
    await syncPath(dirname(file));
    return result;
  } finally {
    await rm(dirname(partial), { recursive: true, force: true });
  }
}

export async function syncPath(path: string): Promise<void> {
  await using handle = await open(path);
  await handle.sync();
}

async function assertWritable({ file, overwrite }: Omit<ImageFile, 'format'>): Promise<void> {
  const there = await lstat(file).catch(() => null);
  if (there === null || (overwrite && there.isFile())) return;
  if (!there.isFile()) throw new UsageError(`${file} is not a regular file.`, 'Name a new file.');
  throw new UsageError(`${file} exists.`, 'Name another file, or replace it with --force.');
}

/** Creates an empty file in a hidden folder beside `file`. It has the final name, because a VMDK records its own. A disk
 * holds secrets, so only its owner may read the copy. */
async function createPartial(file: string): Promise<string> {
  try {
    const partial = join(await mkdtemp(join(dirname(file), '.holdfast-partial-')), basename(file));
    await (await open(partial, 'wx', 0o600)).close();
    return partial;
  } catch (error) {
    const { code = 'error' } = error as NodeJS.ErrnoException;
    const why = { ENOENT: 'there is no such folder', EACCES: 'permission denied' }[code] ?? code;
    throw new UsageError(`${file} cannot be written: ${why}.`, 'Name a file in another folder.');
  }
}
