// Reads the start of a disk at a path, in a child process for the same reason as `pathKind`.

import { signatureBytes } from '../model/vm/image-signature.ts';
import { toolBytes } from '../platform/tool.ts';
import type { Clock } from '../ports/clock.ts';
import { settlesWithin } from '../ports/clock.ts';

const timeoutMs = 3000;

/** Resolves with null if the path cannot be read in time. */
export async function pathHead(path: string, clock: Clock): Promise<Uint8Array | null> {
  const args = ['-c', String(signatureBytes), '--', path];
  const head = toolBytes('head', args, { timeoutMs }).catch(() => null);
  return (await settlesWithin(clock, timeoutMs, head)) ? head : null;
}
