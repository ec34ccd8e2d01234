// Writes a guest's output at the speed of whoever reads it, so that a slow reader does not grow this process.

import { once } from 'node:events';
import type { Io } from '../shell/io.ts';

export async function writePaced(io: Io, text: string, signal: AbortSignal): Promise<void> {
  if (text !== '') io.out(text);
  await drained(signal);
}

export async function drained(signal: AbortSignal): Promise<void> {
  if (!process.stdout.writableNeedDrain) return;
  await once(process.stdout, 'drain', { signal }).catch(() => {});
}
