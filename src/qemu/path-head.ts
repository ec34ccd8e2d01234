// Reads the start of a disk at a path, in a child process for the same reason as `pathKind`.

import { execFile } from 'node:child_process';
import { signatureBytes } from '../model/vm/image-signature.ts';
import type { Clock } from '../ports/clock.ts';
import { settlesWithin } from '../ports/clock.ts';

const timeoutMs = 3000;

/** Resolves with null if the path cannot be read in time. */
export async function pathHead(path: string, clock: Clock): Promise<Uint8Array | null> {
  const options = { encoding: 'buffer', timeout: timeoutMs, killSignal: 'SIGKILL' } as const;
  const head = new Promise<Uint8Array | null>((resolve) => {
    execFile('head', ['-c', String(signatureBytes), '--', path], options, (error, bytes) =>
      resolve(error === null ? bytes : null),
    );
  }).catch(() => null); // `execFile` throws if there is no memory for another process
  return (await settlesWithin(clock, timeoutMs, head)) ? head : null;
}
