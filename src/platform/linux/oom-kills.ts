// Finds the kills of the kernel's OOM killer in the kernel's log.

import { closeSync, constants, openSync, readSync } from 'node:fs';

/** A read fails unless the whole record fits. */
const maxRecordBytes = 8192;

/** False too if the log cannot be read, which needs a privilege. */
export function wasKilledForMemory(pid: number, log = '/dev/kmsg'): boolean {
  const record = Buffer.alloc(maxRecordBytes);
  let file: number | undefined;
  try {
    file = openSync(log, constants.O_RDONLY | constants.O_NONBLOCK);
    for (let bytes = 1; bytes > 0;) {
      bytes = readSync(file, record);
      if (record.subarray(0, bytes).includes(`: Killed process ${pid} (`)) return true;
    }
  } catch {
    // EAGAIN is the end of the log.
  } finally {
    if (file !== undefined) closeSync(file);
  }
  return false;
}
