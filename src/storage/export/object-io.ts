// An open disk with promises in the place of callbacks, for the daemon's own reads and writes.

import { promised } from '../../ports/disk-calls.ts';
import type { ObjectIo } from '../api/disks.ts';
import type { BlockDevice } from '../block/block-device.ts';

export function objectIoOf(disk: BlockDevice): ObjectIo {
  return {
    read: (offset, length) => promised((done) => disk.read(offset, length, done)),
    emptyBytes: (offset, length) =>
      new Promise((resolve) => disk.emptyBytes(offset, length, resolve)),
    write: (offset, bytes) => promised((done) => disk.write(offset, bytes, false, done)),
    zero: (offset, length) =>
      promised((done) => disk.zero(offset, length, { unmap: true, fua: false }, done)),
    flush: () => promised((done) => disk.flush(done)),
  };
}
