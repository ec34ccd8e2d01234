// Polls a condition with a timeout. The timeout error says what was still missing.

import { setTimeout as delay } from 'node:timers/promises';
import { ApiError } from '../api/client/client.ts';
import { HoldfastError } from '../model/errors.ts';

export interface WaitOptions {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly everyMs?: number;
}

/** Calls `missing` until it resolves to null; a string says what is still missing. A host that does not answer (yet)
 * counts as something missing, any other error ends the waiting. */
export async function waitUntil(
  what: string,
  missing: () => Promise<string | null>,
  { timeoutMs, signal, everyMs = 100 }: WaitOptions,
): Promise<void> {
  const until = performance.now() + timeoutMs;
  for (;;) {
    signal.throwIfAborted();
    const lacks = await missing().catch((error: unknown) => {
      if (error instanceof ApiError && transient.has(error.code)) return error.message;
      throw error;
    });
    if (lacks === null) return;
    if (performance.now() > until) {
      throw new HoldfastError(
        'timeout',
        `Timed out after ${timeoutMs / 1000} s ${what} (${lacks}).`,
      );
    }
    await delay(everyMs, undefined, { signal });
  }
}

const transient = new Set(['unreachable', 'outcome-unknown', 'timeout', 'no-master', 'stopped']);
