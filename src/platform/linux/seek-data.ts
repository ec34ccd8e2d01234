// lseek(2) with SEEK_DATA: where the holes of a file end. Reading a hole takes as long as reading data, and
// replaces other pages in memory with pages of zeros. Copying a thin disk would read little else.

import koffi from 'koffi';
import { CallLimiter } from './call-limiter.ts';

const seekData = 3;
/** Enough for four calls to each of the sixteen devices that may hang (bin/holdfast). */
const limiter = new CallLimiter(64);

const lseek = koffi.load('libc.so.6').func('int64_t lseek(int fd, int64_t offset, int whence)');

/** Finds the first offset from this one on that is not in a hole: Infinity if there is none, and `offset` if the file
 * system cannot tell. Runs on libuv's threads, like Node's own file calls. */
export function nextData(fd: number, offset: number, done: (next: number) => void): void {
  limiter.run((ended) =>
    lseek.async(fd, offset, seekData, (error: Error | null, next: number) => {
      // Within the callback `errno` is the call's: beyond the last data there is nothing but holes.
      const isRestHole = error === null && next < 0 && koffi.errno() === koffi.os.errno.ENXIO;
      ended();
      if (isRestHole) done(Number.POSITIVE_INFINITY);
      else done(error === null ? Math.max(offset, next) : offset);
    }),
  );
}
