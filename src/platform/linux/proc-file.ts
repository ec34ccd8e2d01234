// Reads a file of /proc with one call in the thread pool, where `readFile` takes five. A daemon's start reads those of
// all processes. Opening such a file never waits, but reading it can: for a process whose mapped files hang.

import { closeSync, openSync, read } from 'node:fs';
import { promisify } from 'node:util';

const readInto = promisify(read);
const chunkBytes = 4000;

/** Only for `cmdline` and `status`, which fill the buffer of each read unless they end. */
export async function readProcFile(path: string): Promise<string> {
  const file = openSync(path, 'r');
  try {
    const chunks: Buffer[] = [];
    for (let size = chunkBytes; ; size *= 4) {
      const chunk = Buffer.allocUnsafe(size);
      const { bytesRead } = await readInto(file, chunk, 0, size, null);
      chunks.push(chunk.subarray(0, bytesRead));
      if (bytesRead < size) return Buffer.concat(chunks).toString();
    }
  } finally {
    closeSync(file);
  }
}
