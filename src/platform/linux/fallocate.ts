// fallocate(2) with FALLOC_FL_PUNCH_HOLE, which Node lacks: the only way to free space inside a file. It runs on
// libuv's threads, like Node's own file calls.

import { getSystemErrorName } from 'node:util';
import koffi from 'koffi';
import { CallLimiter } from './call-limiter.ts';

/** FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE */
const mode = 1 | 2;
const limiter = new CallLimiter(64);

const fallocate = koffi
  .load('libc.so.6')
  .func('int fallocate(int fd, int mode, int64_t offset, int64_t length)');

/** Makes the range a hole, which reads as zeros. `unsupported`: this file system has no holes, and
 * nothing was done. */
export function punchHole(
  fd: number,
  offset: number,
  length: number,
  done: (outcome: 'punched' | 'unsupported' | NodeJS.ErrnoException) => void,
): void {
  limiter.run((ended) =>
    fallocate.async(fd, mode, offset, length, (error: Error | null, result: number) => {
      const outcome = error ?? (result === 0 ? 'punched' : failure());
      ended();
      done(outcome);
    }),
  );
}

/** Within the callback of a call `errno` is that call's. */
function failure(): 'unsupported' | NodeJS.ErrnoException {
  const number = koffi.errno();
  const { EOPNOTSUPP, ENOSYS, ENODEV } = koffi.os.errno;
  if (number === EOPNOTSUPP || number === ENOSYS || number === ENODEV) return 'unsupported';
  const code = getSystemErrorName(-number);
  return Object.assign(new Error(`${code}: punching a hole`), { code, errno: -number });
}
