// Handlers for a host's events, and the history of the whole cluster.

import type { FastifyRequest } from 'fastify';
import type { Manager } from '../../../manager/api.ts';
import type { ClusterEvent } from '../../../model/events.ts';
import { totalOf } from '../../../model/monitoring/availability.ts';
import type { EventFilter } from '../../../model/monitoring/history.ts';
import type { historyRoutes } from '../../routes/monitoring/history.ts';
import { tokenOf } from '../access/callers.ts';
import { withoutRepositoryPaths } from '../access/repository-paths.ts';
import { conditionOf } from '../conventions/setting-tags.ts';
import type { Handlers } from '../handlers.ts';
import { scopes } from '../projects/scope.ts';
import { collected } from '../turns.ts';
import type { EventStreams } from './event-stream.ts';

const numberOf = (text: string | undefined) => (text === undefined ? undefined : Number(text));

function filterOf(query: Partial<Record<'vm' | 'host' | 'user' | 'type', string>>): EventFilter {
  const [vms, hosts, users, types] = [query.vm, query.host, query.user, query.type].map((list) =>
    list?.split(','),
  );
  return { vms, hosts, users, types };
}

function visible<Event extends ClusterEvent>(request: FastifyRequest, event: Event): Event[] {
  const scope = scopes.get(request);
  if (scope !== undefined) return scope.events(event);
  if (event.details?.['isForAdmins'] !== true || (tokenOf(request)?.role ?? 'admin') === 'admin')
    return [event];
  const text = 'A setting was changed that only admins can read';
  return [{ ...event, text, details: { kind: event.details['kind'] } }];
}

const dataOf = (request: FastifyRequest, event: ClusterEvent): string =>
  `data: ${withoutRepositoryPaths(request, JSON.stringify(event))}`;

export function historyHandlers(
  manager: Manager,
  streams: EventStreams,
): Handlers<typeof historyRoutes> {
  return {
    'GET /v1/events': (_request, reply) => {
      reply.hijack();
      const sendEvent = (event: ClusterEvent): void => {
        for (const one of visible(reply.request, event)) send(dataOf(reply.request, one));
      };
      // The listener is added before the recent events are read, and both happen in one turn of the event loop, so no
      // event is missed and none comes twice.
      const send = streams.open(reply.raw, manager.onEvent(sendEvent));
      for (const event of manager.events()) sendEvent(event);
      // Marks the end of the recent events, and sends the headers even if there were none.
      send(': live');
    },
    'GET /v1/history': async ({ query }, { request }) => {
      const page = await manager.history.search({
        ...filterOf(query),
        since: numberOf(query.since),
        until: numberOf(query.until),
        order: query.order,
        limit: numberOf(query.limit),
        cursor: query.cursor,
        projects: scopes.get(request)?.periods,
      });
      return { ...page, events: page.events.flatMap((event) => visible(request, event)) };
    },
    'GET /v1/history/stream': ({ query }, reply) => {
      const unsubscribe = manager.history.follow(filterOf(query), {
        event: (event) => {
          for (const one of visible(reply.request, event)) send(dataOf(reply.request, one));
        },
        gaps: (gaps) => send(`event: gaps\ndata: ${JSON.stringify(gaps)}`),
      });
      reply.hijack();
      const send = streams.open(reply.raw, unsubscribe);
      send(': live');
    },
    'GET /v1/cluster/audit-retention': () => manager.auditRetention.get(),
    'PUT /v1/cluster/audit-retention': (request) =>
      manager.auditRetention.set(request.body.keepMs, conditionOf(request)),
    'GET /v1/availability': async ({ query }) => {
      const report = await manager.history.availability(await collected(manager.eachVm()), {
        ...filterOf(query),
        since: numberOf(query.since),
        until: numberOf(query.until),
      });
      return { ...report, total: totalOf(report.vms) };
    },
    'GET /v1/vms/:vm/timeline': ({ params }, { request }) =>
      manager.history.timeline(params.vm, (event) => scopes.get(request)?.shown(event) ?? event),
  };
}
