// sched_setaffinity(2), which Node lacks.

import { constants } from 'node:os';
import koffi from 'koffi';

const schedSetaffinity = koffi
  .load('libc.so.6')
  .func('int sched_setaffinity(int thread, size_t bytes, const uint8_t *mask)');

/** Lets the thread run only on these CPUs. A thread that has ended is no error. The call waits until the thread has left
 * any other CPU, so it runs on libuv's threads, where its error number is lost; a failure is repeated here for that. */
export async function setAffinity(thread: number, cpus: readonly number[]): Promise<void> {
  const mask = new Uint8Array(8 * (Math.floor(Math.max(...cpus) / 64) + 1));
  for (const cpu of cpus) mask[cpu >> 3] = (mask[cpu >> 3] ?? 0) | (1 << (cpu & 7));
  const isSet = await new Promise<boolean>((resolve) =>
    schedSetaffinity.async(thread, mask.length, mask, (error: Error | null, result: number) =>
      resolve(error === null && result === 0),
    ),
  );
  if (isSet || schedSetaffinity(thread, mask.length, mask) === 0) return;
  const errno = koffi.errno();
  if (errno !== constants.errno.ESRCH) throw new Error(`sched_setaffinity: error ${errno}`);
}
