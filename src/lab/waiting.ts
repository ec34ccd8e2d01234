// Polls a condition with a timeout. The timeout error says what was still missing.

import { setTimeout as delay } from 'node:timers/promises';
import { type ApiClient, ApiError } from '../api/client/client.ts';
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

/** Resolves when every host sees every host, and all have the same master. */
export function waitForCluster(
  hosts: readonly { readonly name: string; readonly client: ApiClient }[],
  options: WaitOptions,
): Promise<void> {
  const missing = async (): Promise<string | null> => {
    const masters = new Set<string | null>();
    for (const { name, client } of hosts) {
      const status = await client.cluster();
      masters.add(status.master);
      const up = status.hosts.filter(
        ({ state, storage }) =>
          (state === 'master' || state === 'connectedToMaster') && storage === 'reachable',
      );
      if (up.length < hosts.length) return `${name} sees ${up.length} of ${hosts.length} hosts`;
    }
    return masters.size === 1 && !masters.has(null) ? null : 'the hosts do not agree on a master';
  };
  return waitUntil('waiting for the cluster to form', missing, options);
}

const transient = new Set(['unreachable', 'outcome-unknown', 'timeout', 'no-master', 'stopped']);
