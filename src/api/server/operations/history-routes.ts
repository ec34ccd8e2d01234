// Routes for the history of the whole cluster.

import type { Manager } from '../../../manager/api.ts';
import type { EventFilter } from '../../../model/monitoring/history.ts';
import { closed, VmNameOrId } from '../../../schema/common.ts';
import {
  HistoryEventSchema,
  type HistoryPageReply,
  HistoryPageSchema,
  HistoryQuerySchema,
  HistoryStreamQuerySchema,
  type VmTimelineReply,
  VmTimelineSchema,
} from '../../../schema/monitoring/history.ts';
import type { App } from '../app.ts';
import type { EventStreams } from '../event-stream.ts';

const numberOf = (text: string | undefined) => (text === undefined ? undefined : Number(text));

function filterOf({ vm, host, type }: { vm?: string; host?: string; type?: string }): EventFilter {
  return { vms: vm?.split(','), hosts: host?.split(','), types: type?.split(',') };
}

export function addHistoryRoutes(app: App, manager: Manager, streams: EventStreams): void {
  app.get(
    '/v1/history',
    {
      schema: {
        summary: 'List the events of all hosts, a page at a time.',
        querystring: HistoryQuerySchema,
        returns: HistoryPageSchema,
      },
    },
    ({ query }): Promise<HistoryPageReply> =>
      manager.history.search({
        ...filterOf(query),
        since: numberOf(query.since),
        until: numberOf(query.until),
        order: query.order,
        limit: numberOf(query.limit),
        cursor: query.cursor,
      }),
  );
  app.get(
    '/v1/history/stream',
    {
      schema: {
        summary: 'Follow the new events of all hosts, as server-sent events.',
        details:
          'The comment `: live` comes first. To miss nothing, list the history after it, and drop duplicates. Each message without a type is one event. A message of type `gaps` has the hosts that cannot be followed, as in `GET /v1/history`, whenever they change; their events come when they answer again.',
        querystring: HistoryStreamQuerySchema,
        returns: HistoryEventSchema,
      },
    },
    ({ query }, reply) => {
      const unsubscribe = manager.history.follow(filterOf(query), {
        event: (event) => send(`data: ${JSON.stringify(event)}`),
        gaps: (gaps) => send(`event: gaps\ndata: ${JSON.stringify(gaps)}`),
      });
      reply.hijack();
      const send = streams.open(reply.raw, unsubscribe);
      send(': live');
    },
  );
  app.get(
    '/v1/vms/:vm/timeline',
    {
      schema: {
        summary: "List a VM's outages and migrations, with their parts.",
        details: 'It also finds a VM that was removed.',
        params: closed({ vm: VmNameOrId }),
        returns: VmTimelineSchema,
      },
    },
    ({ params }): Promise<VmTimelineReply> => manager.history.timeline(params.vm),
  );
}
