// posix_fadvise(2) with POSIX_FADV_DONTNEED, which Node lacks: drops a file's clean pages from the page cache. After a
// failed sync some of them differ from what is on the device.

import koffi from 'koffi';
import { CallLimiter } from './call-limiter.ts';

const dontNeed = 4;
/** Limited, because after a reboot all components of a host are opened at once. */
const limiter = new CallLimiter(16);

const fadvise = koffi
  .load('libc.so.6')
  .func('int posix_fadvise(int fd, int64_t offset, int64_t length, int advice)');

/** Runs on libuv's threads, like Node's own file calls. Rejects with the error's number. Length 0: to the end. */
export function dropCached(fd: number, offset = 0, length = 0): Promise<void> {
  return new Promise((resolve, reject) => {
    limiter.run((ended) =>
      fadvise.async(fd, offset, length, dontNeed, (error: Error | null, result: number) => {
        ended();
        if (error === null && result === 0) resolve();
        else reject(error ?? new Error(`posix_fadvise: error ${result}`));
      }),
    );
  });
}
