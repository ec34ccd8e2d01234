// Writes a stream of untrusted length to a new file. Zeros take no space, and the file system is never filled.

import { open, statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import { withFile } from '../../model/primitives/with-file.ts';
import { roundSize } from '../../model/quantities.ts';

const zeros = Buffer.alloc(2 ** 20);
/** Flushing as it goes keeps a large file from delaying the flushes of replicas on the same device. */
const checkEveryBytes = 32 * 2 ** 20;
const reserveShare = 0.1;
const maxReserveBytes = 2 ** 30;

export interface SizeLimit {
  /** What errors call the content. */
  readonly name: string;
  readonly maxBytes: number;
}

export function assertWithin({ name, maxBytes }: SizeLimit, bytes: number): void {
  if (bytes <= maxBytes) return;
  throw new HoldfastError('bad-request', `${name} exceeds the limit of ${roundSize(maxBytes)}`, {
    hint: advise`If that is expected, add it with ${action('POST /v1/images')} and a larger --max-size.`,
  });
}

export async function writeSparse(
  path: string,
  chunks: AsyncIterable<Buffer>,
  limit: SizeLimit,
): Promise<void> {
  await withFile(open(path, 'wx', 0o600), async (file) => {
    let sizeBytes = 0;
    let uncheckedBytes = checkEveryBytes;
    for await (const chunk of chunks) {
      const offset = sizeBytes;
      sizeBytes += chunk.length;
      assertWithin(limit, sizeBytes);
      if (chunk.equals(zeros.subarray(0, chunk.length))) continue;
      if (uncheckedBytes >= checkEveryBytes) {
        await file.datasync();
        await assertSpace(dirname(path), limit.name);
        uncheckedBytes = 0;
      }
      uncheckedBytes += chunk.length;
      for (let at = 0; at < chunk.length;) {
        at += (await file.write(chunk, at, chunk.length - at, offset + at)).bytesWritten;
      }
    }
    await file.truncate(sizeBytes);
  });
}

async function assertSpace(folder: string, name: string): Promise<void> {
  const { bavail, blocks, bsize } = await statfs(folder);
  const reserveBytes = Math.min(maxReserveBytes, reserveShare * blocks * bsize);
  if (bavail * bsize >= reserveBytes + checkEveryBytes) return;
  const text = `${name} does not fit into the temporary folder ${folder}`;
  throw new HoldfastError('disk-full', text, { hint: 'Free space on its file system.' });
}
