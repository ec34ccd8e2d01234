// Follows a VM's log until it is aborted: across restarts of the guest, failovers, and the loss of the host that
// the command talks to. The cursor makes sure that nothing is shown twice.

import { setTimeout as sleep } from 'node:timers/promises';
import { ApiError } from '../../api/client/client.ts';
import type { ConsoleClient, LogRequest } from '../../api/client/console.ts';
import type { LogReply } from '../../schema/vm/console.ts';

const retryMs = 500;
/** Errors that end when a host is back or upgraded. */
const transient = ['unreachable', 'timeout', 'stopped'];

export interface Status {
  readonly isRunning: boolean;
  readonly text: string;
}

export type Update =
  /** Comes first, and again whenever it changes. */
  | { readonly status: Status }
  /** `isHistory`: the guest wrote it before the command began. */
  | { readonly page: LogReply; readonly bytes: Buffer; readonly isHistory: boolean };

/** Throws if the first request fails, or the VM is removed. Returns when `signal` is aborted. */
export async function* followLog(
  consoles: ConsoleClient,
  vm: string,
  request: LogRequest,
  signal: AbortSignal,
): AsyncGenerator<Update, void, void> {
  let last: LogReply | null = null;
  let shown: string | null = null;
  let historyBytes = 0;
  while (!signal.aborted) {
    const wanted: LogRequest = { ...request, follow: true, cursor: last?.cursor };
    let page: LogReply | null = null;
    try {
      page = await consoles.readLog(last?.vm ?? vm, wanted);
    } catch (error) {
      if (signal.aborted) return;
      if (last === null || !isTransient(error)) throw error;
    }
    const status = page === null ? noHost : statusOf(page, request.host);
    if (status.text !== shown) yield { status };
    shown = status.text;
    if (page === null) {
      await sleep(retryMs, null, { signal }).catch(() => {});
      continue;
    }
    const bytes = Buffer.from(page.data, 'base64');
    if (last === null) historyBytes = bytes.length + page.remainingBytes;
    if (bytes.length > 0) yield { page, bytes, isHistory: historyBytes > 0 };
    historyBytes -= bytes.length;
    last = page;
  }
}

function isTransient(error: unknown): boolean {
  return error instanceof ApiError && transient.includes(error.code);
}

const noHost: Status = { isRunning: false, text: 'Lost the connection; reconnecting' };

function statusOf({ name, host, power, problem }: LogReply, fixedHost?: string): Status {
  if (problem !== null) return { isRunning: false, text: `${problem}; waiting for VM ${name}` };
  if (fixedHost !== undefined) return { isRunning: true, text: `Reading the log on ${fixedHost}` };
  if (power === 'paused') return { isRunning: false, text: `VM ${name} is paused on ${host}` };
  if (power === 'off' || power === 'unknown' || host === null) {
    return { isRunning: false, text: `VM ${name} is not running; waiting for it to start` };
  }
  return { isRunning: true, text: `Connected to VM ${name} on ${host}` };
}
