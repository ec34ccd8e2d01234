// An open disk with promises in the place of callbacks, for the daemon's own reads and writes.

import type { HoldfastError } from '../../model/errors.ts';
import type { ObjectIo } from '../api/disks.ts';
import type { BlockDevice } from '../block/block-device.ts';

export function objectIoOf(disk: BlockDevice): ObjectIo {
  const call = (begin: (done: (error: HoldfastError | null) => void) => void) =>
    new Promise<void>((resolve, reject) => begin((error) => (error ? reject(error) : resolve())));
  return {
    read: (offset, length) =>
      new Promise((resolve, reject) =>
        disk.read(offset, length, (error, bytes) => (error ? reject(error) : resolve(bytes))),
      ),
    emptyBytes: (offset, length) =>
      new Promise((resolve) => disk.emptyBytes(offset, length, resolve)),
    write: (offset, bytes) => call((done) => disk.write(offset, bytes, false, done)),
    zero: (offset, length) =>
      call((done) => disk.zero(offset, length, { unmap: true, fua: false }, done)),
    flush: () => call((done) => disk.flush(done)),
  };
}
