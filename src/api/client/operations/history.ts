// Client calls for the history of the whole cluster.

import type { EventFilter } from '../../../model/monitoring/history.ts';
import type {
  HistoryEventReply,
  HistoryGapReply,
  HistoryPageReply,
  VmTimelineReply,
} from '../../../schema/monitoring/history.ts';
import type { ApiClient } from '../client.ts';
import { type FollowOptions, followLines } from '../event-reader.ts';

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

function queryText({ vms, hosts, types, ...rest }: Partial<PageQuery>): string {
  const entries = Object.entries({ ...rest, vm: vms, host: hosts, type: types });
  const given = entries.filter(([, value]) => value !== undefined);
  return String(
    new URLSearchParams(given.map(([key, value]): [string, string] => [key, String(value)])),
  );
}

export function historyPage(client: ApiClient, query: PageQuery): Promise<HistoryPageReply> {
  return client.ask<HistoryPageReply>(`/v1/history?${queryText(query)}`);
}

export function vmTimeline(client: ApiClient, nameOrId: string): Promise<VmTimelineReply> {
  return client.ask<VmTimelineReply>(`/v1/vms/${encodeURIComponent(nameOrId)}/timeline`);
}

/** Ends only by `signal`. */
export async function* followHistory(
  sockets: readonly string[],
  { vms, hosts, types }: EventFilter,
  options: FollowOptions,
): AsyncGenerator<HistoryUpdate, void, void> {
  const path = `/v1/history/stream?${queryText({ vms, hosts, types })}`;
  let previous = '';
  for await (const line of followLines(sockets, path, options)) {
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
