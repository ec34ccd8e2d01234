// Lists and follows the history of the whole cluster.

import type { EventFilter } from '../../model/monitoring/history.ts';
import type {
  HistoryEventReply,
  HistoryGapReply,
  HistoryPageReply,
} from '../../schema/monitoring/history.ts';
import { requestOf } from '../routes/call.ts';
import type { ApiClient } from './client.ts';
import { type FollowOptions, followLines } from './event-reader.ts';

interface PageQuery extends EventFilter {
  readonly order: 'asc' | 'desc';
  readonly limit: number;
  readonly cursor?: string | undefined;
}

/** `live`: a stream has begun, and events from before must be listed. */
export type HistoryUpdate =
  | { readonly kind: 'live' }
  | { readonly kind: 'event'; readonly event: HistoryEventReply }
  | { readonly kind: 'gaps'; readonly gaps: readonly HistoryGapReply[] };

export function historyPage(
  client: ApiClient,
  { vms, hosts, users, types, ...page }: PageQuery,
): Promise<HistoryPageReply> {
  return client.call('GET /v1/history', {
    query: { ...page, vm: vms, host: hosts, user: users, type: types },
  });
}

/** Ends only by `signal`. */
export async function* followHistory(
  sockets: readonly string[],
  { vms, hosts, users, types }: EventFilter,
  options: FollowOptions,
): AsyncGenerator<HistoryUpdate, void, void> {
  const sent = requestOf('GET /v1/history/stream', {
    query: { vm: vms, host: hosts, user: users, type: types },
  });
  let previous = '';
  for await (const line of followLines(sockets, sent, options)) {
    if (line === ': live') yield { kind: 'live' };
    if (line.startsWith('data: ')) {
      const data: unknown = JSON.parse(line.slice('data: '.length));
      if (previous === 'event: gaps') yield { kind: 'gaps', gaps: data as HistoryGapReply[] };
      else if (!previous.startsWith('event: '))
        yield { kind: 'event', event: data as HistoryEventReply };
    }
    previous = line;
  }
}
