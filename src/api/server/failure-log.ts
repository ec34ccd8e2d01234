// Logs the requests that fail on the server's side. Clients poll, so a failure that keeps recurring is logged once, and
// only a bug gets its stack trace.

import { HoldfastError } from '../../model/errors.ts';
import type { Log } from '../../ports/log.ts';

/** A failure is news again when it has not occurred for this long. */
const forgetMs = 60_000;
const maxRemembered = 256;
const maxKeyLength = 1000;

type LogFailure = (
  request: { readonly method: string; readonly url: string },
  error: unknown,
) => void;

export function createFailureLog(log: Log): LogFailure {
  /** The least recent first. */
  const seenAtMs = new Map<string, number>();
  return ({ method, url }, error) => {
    const detail = detailOf(error);
    const key = `${method} ${url} ${detail}`.slice(0, maxKeyLength);
    const nowMs = performance.now();
    const isRepeated = nowMs - (seenAtMs.get(key) ?? Number.NEGATIVE_INFINITY) < forgetMs;
    seenAtMs.delete(key);
    seenAtMs.set(key, nowMs);
    const [oldest = key] = seenAtMs.keys();
    if (seenAtMs.size > maxRemembered) seenAtMs.delete(oldest);
    if (!isRepeated) log.warn('a request failed', { method, url, detail });
  };
}

function detailOf(error: unknown): string {
  if (error instanceof HoldfastError && error.code !== 'internal') return error.message;
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
