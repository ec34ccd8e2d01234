// File calls for a repository, whose content is untrusted: no file is opened through a symbolic link, and only regular
// files are read. The calls block, which stalls only the worker. Nothing creates a missing parent directory, so nothing
// is written in the place of a share that was unmounted.

import {
  closeSync,
  constants,
  fstatSync,
  fsyncSync,
  lstatSync,
  mkdirSync,
  openSync,
  readSync,
  writeSync,
} from 'node:fs';
import { isError } from '../../model/errors.ts';

/** A file of the repository is not what it should be. `file` is relative to the repository. */
export class Damage extends Error {
  readonly file: string;
  readonly chunk: string | null;

  constructor(file: string, what: string, chunk: string | null = null) {
    super(chunk === null ? `${file} ${what}` : `Chunk ${chunk} in ${file} ${what}`);
    this.file = file;
    this.chunk = chunk;
  }
}

export class Missing extends Damage {
  constructor(file: string) {
    super(file, 'is missing');
  }
}

/** An I/O error. It may pass, as when a share reconnects, so it is never recorded. */
export class Unreadable extends Damage {}

export function errnoOf(error: unknown): string | null {
  return error instanceof Error && 'syscall' in error && 'code' in error
    ? String(error.code)
    : null;
}

/** NFS says ESTALE for what another host has removed. */
export const gone = ['ENOENT', 'ESTALE'];

/** Returns false if the call fails with one of `errnos`. */
export function unless(errnos: readonly string[], call: () => unknown): boolean {
  try {
    call();
    return true;
  } catch (error) {
    if (errnos.includes(errnoOf(error) ?? '')) return false;
    throw error;
  }
}

/** For what the caller can do without, as on a read-only share. */
export function attempt(call: () => unknown): void {
  try {
    call();
  } catch (error) {
    if (errnoOf(error) === null) throw error;
  }
}

export const exists = (path: string): boolean => unless(gone, () => lstatSync(path));

export const makeDirectory = (path: string): void => mkdirSync(path, 0o700);

/** Fails if the name is taken. */
export const createFile = (path: string): number => openSync(path, 'wx', 0o600);

/** Creates an empty file, unless it exists. */
export function mark(path: string): void {
  unless(['EEXIST'], () => closeSync(createFile(path)));
}

export function append(descriptor: number, data: Uint8Array): void {
  for (let at = 0; at < data.length;) at += writeSync(descriptor, data, at);
}

export function writeDurably(path: string, data: Uint8Array): void {
  const descriptor = createFile(path);
  try {
    append(descriptor, data);
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

export function syncDirectory(path: string): void {
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_DIRECTORY);
  try {
    // Some network file systems have no such call, because their servers commit each change of a directory.
    unless(['EINVAL', 'ENOTSUP'], () => fsyncSync(descriptor));
  } finally {
    closeSync(descriptor);
  }
}

/** A file that is open for reading. Its calls throw `Damage`. */
export class InputFile {
  readonly sizeBytes: number;
  readonly #file: string;
  readonly #descriptor: number;

  constructor(root: string, file: string) {
    this.#file = file;
    const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
    this.#descriptor = this.#call(() => openSync(`${root}/${file}`, flags));
    const status = this.#call(() => fstatSync(this.#descriptor));
    this.sizeBytes = status.size;
    if (status.isFile()) return;
    this.close();
    throw new Damage(file, 'is not a regular file');
  }

  /** The result is shorter where the file ends. */
  read(position: number, length: number): Buffer {
    const target = Buffer.allocUnsafe(length);
    for (let at = 0; at < target.length;) {
      const count = this.#call(() =>
        readSync(this.#descriptor, target, at, target.length - at, position + at),
      );
      if (count === 0) return target.subarray(0, at);
      at += count;
    }
    return target;
  }

  close(): void {
    attempt(() => closeSync(this.#descriptor));
  }

  #call<Result>(call: () => Result): Result {
    try {
      return call();
    } catch (error) {
      const errno = errnoOf(error) ?? '';
      if (errno === 'ENOENT') throw new Missing(this.#file);
      const what = `cannot be read (${errno})`;
      if (errno === 'EIO' || errno === 'ESTALE') throw new Unreadable(this.#file, what);
      if (!['ELOOP', 'ENOTDIR', 'ENXIO', 'EBADMSG', 'EUCLEAN'].includes(errno)) throw error;
      throw new Damage(this.#file, what);
    }
  }
}

export function readWhole(root: string, file: string, maxBytes: number): Buffer {
  const input = new InputFile(root, file);
  try {
    if (input.sizeBytes > maxBytes) throw new Damage(file, 'is too large');
    return input.read(0, input.sizeBytes);
  } finally {
    input.close();
  }
}

/** For `catch`, where a backup may be damaged, or a prune may have removed it. */
export function nullIfLost(error: unknown): null {
  if (error instanceof Damage || isError(error, 'unknown-backup')) return null;
  throw error;
}

/** Returns null if `read` finds damage. */
export async function unlessDamaged<Result>(read: () => Promise<Result>): Promise<Result | null> {
  try {
    return await read();
  } catch (error) {
    if (error instanceof Damage) return null;
    throw error;
  }
}
