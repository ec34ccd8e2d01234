// The live state of the cluster. Events say that something has changed; the state itself is then read from the API.

import { signal } from '@preact/signals';
import { requestOf } from '../../../src/api/routes/call.ts';
import type { ClusterReply } from '../../../src/schema/cluster/cluster.ts';
import type { HistoryEventReply } from '../../../src/schema/monitoring/history.ts';
import { type ApiError, asApiError, call, doubtedSessions, ownChanges } from './client.ts';
import { readEventStream } from './event-stream.ts';
import { startRefresher } from './refresher.ts';

const reconnectMs = 2000;
const clusterPollMs = 5000;

/** `GET /v1/cluster`, kept up to date; undefined until its first reply. */
export const cluster = signal<ClusterReply | undefined>(undefined);
/** Why the last request for `cluster` has failed. */
export const clusterError = signal<ApiError | undefined>(undefined);
/** When the connection to the host was lost; null while there is one. */
export const lostAt = signal<number | null>(null);

/** Counts the times that the page has found a host again, or another one. Its older sockets may be dead, and would
 * never notice. */
export const reconnections = signal(0);

/** Null: events may have been missed, or this page has changed something. */
type Listener = (event: HistoryEventReply | null) => void;
const listeners = new Set<Listener>();

/** Calls `listener` with each new event of the cluster. Returns the function that ends this. */
export function onEvent(listener: Listener): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

function emit(event: HistoryEventReply | null): void {
  for (const listener of listeners) listener(event);
}

async function follow(signal: AbortSignal): Promise<void> {
  const listener = {
    opened() {
      if (lostAt.value !== null) reconnections.value++;
      lostAt.value = null;
      emit(null);
    },
    message(type: string, data: unknown) {
      if (type !== 'message') return;
      const event = data as HistoryEventReply;
      if (/^\/v1\/(users|projects)\//.test(event.audit?.path ?? '')) doubtedSessions.value++;
      emit(event);
    },
  };
  while (!signal.aborted) {
    await readEventStream(requestOf('GET /v1/history/stream'), listener, signal);
    if (signal.aborted) return;
    lostAt.value ??= Date.now();
    await new Promise((resolve) => setTimeout(resolve, reconnectMs));
  }
}

/** Keeps the signals of this module up to date. Returns the function that ends this. */
export function startLive(): () => void {
  const status = startRefresher(async (signal) => {
    const before = cluster.value?.answeredBy;
    try {
      cluster.value = await call('GET /v1/cluster', {}, { signal });
      clusterError.value = undefined;
    } catch (thrown) {
      if (!signal.aborted) clusterError.value = asApiError(thrown);
    }
    if (signal.aborted || before === undefined || before === cluster.value?.answeredBy) return;
    // Another host has taken over the cluster address.
    doubtedSessions.value++;
    reconnections.value++;
    connect();
  }, clusterPollMs);
  let stream = new AbortController();
  // A browser opens at most six connections to a host, so hidden tabs give up their stream.
  const connect = (): void => {
    stream.abort();
    stream = new AbortController();
    if (!document.hidden) void follow(stream.signal);
  };
  const ends = [onEvent(status.request), ownChanges.subscribe(() => emit(null)), status.stop];
  document.addEventListener('visibilitychange', connect);
  connect();
  return () => {
    document.removeEventListener('visibilitychange', connect);
    stream.abort();
    for (const end of ends) end();
    lostAt.value = null;
    cluster.value = undefined;
  };
}
