// flock(2), which Node lacks. The lock belongs to the open file, not to the process. Node opens files close-on-exec, so
// no child of the daemon inherits it, not even a guard, which outlives the daemon. It is called directly rather than
// through flock(1): a host that cannot fork any more must still be able to detect that a guest has exited.

import { getSystemErrorName } from 'node:util';
import koffi from 'koffi';
import { HoldfastError } from '../../model/errors.ts';

/** LOCK_EX | LOCK_NB, and LOCK_UN */
const operations = { lock: 2 | 4, unlock: 8 };
const call = koffi.load('libc.so.6').func('int flock(int fd, int operation)');

/** Locks the open file until its descriptor is closed; `path` is for the error. False if another process has the lock.
 * Throws `disk-error` if locking does not work at all. */
export function flock(descriptor: number, path: string): boolean {
  if (call(descriptor, operations.lock) === 0) return true;
  const number = koffi.errno();
  if (number === koffi.os.errno.EWOULDBLOCK || number === koffi.os.errno.EAGAIN) return false;
  const why = getSystemErrorName(-number);
  throw new HoldfastError('disk-error', `Cannot lock ${path}: ${why}`);
}

/** Gives the lock back while the file is still open. This waits for no device. */
export function unlock(descriptor: number): void {
  call(descriptor, operations.unlock);
}
