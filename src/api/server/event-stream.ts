// Events as server-sent events (WHATWG HTML, section 9.2): first the host's recent events, then each new one. A client
// that stops reading is disconnected, because its events would be buffered without bound; it gets the recent events
// again when it reconnects. Comment lines are keep-alives.

import type { ServerResponse } from 'node:http';
import type { Manager } from '../../manager/api.ts';
import { ClusterEventSchema, type EventReply } from '../schema/cluster.ts';
import type { App } from './app.ts';

const heartbeatMs = 5000;
const maxUnsentBytes = 4 * 1024 * 1024;

export interface EventStreams {
  serve(response: ServerResponse): void;
  /** Ends all streams properly, so that readers see an end and not a reset. */
  close(): void;
}

export function addEventRoute(app: App, streams: EventStreams): void {
  app.get(
    '/v1/events',
    {
      schema: {
        summary: 'Follow events, as server-sent events.',
        details:
          'Each `data:` line is one event. The recent events come first, then the comment `: live`, then new ones. An empty comment every 5 s is a keep-alive.',
        returns: ClusterEventSchema,
      },
    },
    (_request, reply) => {
      reply.hijack();
      streams.serve(reply.raw);
    },
  );
}

export function createEventStreams(
  manager: Pick<Manager, 'events' | 'onEvent'>,
  options: { readonly heartbeatMs?: number } = {},
): EventStreams {
  const open = new Set<() => void>();
  let closed = false;

  function serve(response: ServerResponse): void {
    response.writeHead(200, {
      'content-type': 'text/event-stream; charset=utf-8',
      'cache-control': 'no-store',
      connection: 'close',
    });
    if (closed) {
      response.end();
      return;
    }
    const send = (event: EventReply): void => {
      if (response.writableLength > maxUnsentBytes) {
        finish();
        response.destroy();
        return;
      }
      response.write(`data: ${JSON.stringify(event)}\n\n`);
    };
    // The listener is added before the history is read, and both happen in one turn of the event loop, so no event is
    // missed and none comes twice.
    const unsubscribe = manager.onEvent(send);
    const beat = setInterval(() => response.write(':\n\n'), options.heartbeatMs ?? heartbeatMs);
    const finish = (): void => {
      unsubscribe();
      clearInterval(beat);
      open.delete(end);
    };
    const end = (): void => {
      finish();
      response.end();
    };
    open.add(end);
    response.on('close', finish);
    response.on('error', finish);
    for (const event of manager.events()) send(event);
    // Marks the end of the history, and sends the headers even if it was empty.
    response.write(': live\n\n');
  }

  return {
    serve,
    close() {
      closed = true;
      for (const end of [...open]) end();
    },
  };
}
