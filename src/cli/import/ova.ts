// Unpacks an OVA: a tar archive, perhaps compressed with gzip. Only plain files with paths inside the folder are written.

import { createReadStream, createWriteStream } from 'node:fs';
import { mkdir, open, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { extract, type Header } from 'tar-stream';
import { memberName } from '../../import/ovf/references.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { ScratchFolder } from '../images/scratch-folder.ts';
import { UsageError } from '../shell/failure.ts';

const maxEntries = 1000;

export type ArchiveKind = 'tar' | 'gzip';

/** Null for anything else, including what cannot be read. */
export async function archiveKind(path: string): Promise<ArchiveKind | null> {
  if ((await stat(path).catch(() => null))?.isFile() !== true) return null;
  const file = await open(path).catch(() => null);
  const read = await file?.read(Buffer.alloc(512), 0, 512, 0).catch(() => undefined);
  await file?.close();
  if (read?.buffer.toString('hex', 0, 2) === '1f8b') return 'gzip';
  return read?.buffer.toString('latin1', 257, 262) === 'ustar' ? 'tar' : null;
}

export interface Unpacking {
  readonly scratch: ScratchFolder;
  readonly signal: AbortSignal;
  onProgress(part: number): void;
  /** Gets the descriptor as soon as it is there, to refuse it before the disks are unpacked. */
  onDescriptor(path: string): Promise<void>;
}

/** Returns the path of the descriptor. */
export async function unpackOva(
  path: string,
  kind: ArchiveKind,
  unpacking: Unpacking,
): Promise<string> {
  const { scratch, signal } = unpacking;
  const folder = join(await scratch.path(), 'package');
  const { size } = await stat(path);
  const input = createReadStream(path, { highWaterMark: 2 ** 20 });
  const entries = extract();
  const reading = pipeline([input, ...(kind === 'gzip' ? [createGunzip()] : []), entries], {
    signal,
  });
  // An entry that has failed before it is read reports neither that nor its end.
  const failed = new AbortController();
  reading.catch((error: unknown) => failed.abort(error));
  input.on('data', () => unpacking.onProgress(input.bytesRead / size));
  const names = new Set<string>();
  let descriptor: string | null = null;
  try {
    for await (const entry of entries) {
      const name = checkedName(path, entry.header, names);
      if (name === null) {
        entry.resume();
        continue;
      }
      const freeBytes = await scratch.freeBytes();
      if ((entry.header.size ?? 0) > freeBytes)
        throw scratch.tooSmall(`${name} of ${path}`, freeBytes);
      const target = join(folder, name);
      await mkdir(dirname(target), { recursive: true });
      await pipeline(entry, createWriteStream(target, { flags: 'wx' }), { signal: failed.signal });
      if (!/\.ovf$/i.test(name)) continue;
      if (descriptor !== null)
        throw new UsageError(`${path} has more than one OVF descriptor.`, '');
      descriptor = target;
      await unpacking.onDescriptor(target);
    }
    await reading;
  } catch (error) {
    if (error instanceof UsageError || error instanceof HoldfastError) throw error;
    if ((error as NodeJS.ErrnoException).code === 'ENOSPC') throw scratch.tooSmall(path, 0);
    const why = ((failed.signal.reason ?? error) as Error).message.replace(/\.$/, '');
    throw new UsageError(
      `${path} is damaged, truncated or not an OVA: ${why}.`,
      'Download or copy it again.',
    );
  } finally {
    input.destroy();
  }
  if (descriptor !== null) return descriptor;
  throw new UsageError(`${path} has no OVF descriptor, so it is not an OVA.`, '');
}

/** Returns null for an entry that is skipped. */
function checkedName(
  archive: string,
  { name: given, type }: Header,
  seen: Set<string>,
): string | null {
  const refused = (why: string): UsageError =>
    new UsageError(`${archive} has the entry ${JSON.stringify(given)}, ${why}.`, '');
  const isFolder = type === 'directory';
  if (isFolder && /^\.\/?$/.test(given)) return null;
  const name = memberName(isFolder ? given.replace(/\/$/, '') : given);
  if (name === null) throw refused('which would be outside its folder');
  if (seen.has(name)) throw refused('twice');
  if (seen.add(name).size > maxEntries) throw refused(`after ${maxEntries} others`);
  if (!isFolder && type !== 'file' && type !== 'contiguous-file') {
    throw refused(`which is a ${type ?? 'special file'}, not a plain file`);
  }
  // macOS adds such a file to each one.
  return isFolder || basename(name).startsWith('._') ? null : name;
}
