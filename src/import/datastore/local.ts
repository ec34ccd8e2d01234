// The files of this machine as a datastore: a copied VM folder, or a mounted NFS datastore.

import { constants, open, readdir, realpath, stat } from 'node:fs/promises';
import { type Datastore, SourceError } from './datastore.ts';

function nullIfAbsent(error: NodeJS.ErrnoException): null {
  if (error.code === 'ENOENT') return null;
  throw new SourceError(`${error.path} cannot be read (${error.code})`);
}

export const localDatastore: Datastore = {
  origin: '',
  async status(path) {
    const found = await stat(path).catch(nullIfAbsent);
    return found && { sizeBytes: found.size, modified: String(found.mtimeMs), inode: found.ino };
  },
  realPath: async (path) => (await realpath(path).catch(nullIfAbsent)) ?? path,
  async read(path, offset, length) {
    // Opening a FIFO would wait for a writer.
    await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK).catch(
      nullIfAbsent,
    );
    if (file === null) throw new SourceError(`There is no file ${path}`);
    if (!(await file.stat()).isFile()) throw new SourceError(`${path} is not a regular file`);
    const bytes = Buffer.allocUnsafe(length);
    let filled = 0;
    while (filled < length) {
      const { bytesRead } = await file.read(bytes, filled, length - filled, offset + filled);
      if (bytesRead === 0) break;
      filled += bytesRead;
    }
    return bytes.subarray(0, filled);
  },
  async list(folder) {
    const isFolder = (await stat(folder).catch(nullIfAbsent))?.isDirectory() === true;
    return (isFolder && (await readdir(folder).catch(nullIfAbsent))) || [];
  },
  async holeEnd(path, offset) {
    if (process.platform !== 'linux') return offset;
    const { nextData } = await import('../../platform/linux/seek-data.ts');
    await using file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK).catch(
      nullIfAbsent,
    );
    if (file === null) return offset;
    const next = await new Promise<number>((resolve) => nextData(file.fd, offset, resolve));
    return Math.min(next, (await file.stat()).size);
  },
  close() {},
};
