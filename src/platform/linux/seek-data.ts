// lseek(2) with SEEK_DATA: whether a range of a file is a hole. Reading a hole takes as long as reading data, and
// replaces other pages in memory with pages of zeros. Copying a thin disk would read little else.

import koffi from 'koffi';
import { CallLimiter } from './call-limiter.ts';

const seekData = 3;
/** Enough for four calls to each of the sixteen devices that may hang (bin/holdfast). */
const limiter = new CallLimiter(64);

const lseek = koffi.load('libc.so.6').func('int64_t lseek(int fd, int64_t offset, int whence)');

/** Runs on libuv's threads, like Node's own file calls. Also false if the file system cannot tell. */
export function isHole(
  fd: number,
  offset: number,
  length: number,
  done: (isHole: boolean) => void,
): void {
  limiter.run((ended) =>
    lseek.async(fd, offset, seekData, (error: Error | null, next: number) => {
      // Within the callback `errno` is the call's: beyond the last data there is nothing but holes.
      const isRestHole = next < 0 && koffi.errno() === koffi.os.errno.ENXIO;
      ended();
      done(error === null && (isRestHole || next >= offset + length));
    }),
  );
}
