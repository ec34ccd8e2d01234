// Events as server-sent events (WHATWG HTML, section 9.2): first the host's recent events, then each new one. A client
// that stops reading is disconnected, because its events would be buffered without bound; it gets the recent events
// again when it reconnects. Comment lines are keep-alives.

import type { ServerResponse } from 'node:http';
import type { Manager } from '../../manager/api.ts';
import { ClusterEventSchema, type EventReply } from '../../schema/cluster/cluster.ts';
import type { App } from './app.ts';

const heartbeatMs = 5000;
const maxUnsentBytes = 4 * 1024 * 1024;

export interface EventStreams {
  /** Begins a stream, and returns a function that sends a message on it. `onEnd` is called once. */
  open(response: ServerResponse, onEnd: () => void): (message: string) => void;
  /** Ends all streams properly, so that readers see an end and not a reset. */
  close(): void;
}

export function addEventRoute(app: App, manager: Manager, streams: EventStreams): void {
  app.get(
    '/v1/events',
    {
      schema: {
        summary: "Follow the answering host's own events, as server-sent events.",
        details:
          'Each `data:` line is one event. The recent events come first, then the comment `: live`, then new ones. An empty comment every 5 s is a keep-alive.',
        returns: ClusterEventSchema,
      },
    },
    (_request, reply) => {
      reply.hijack();
      const sendEvent = (event: EventReply): void => send(`data: ${JSON.stringify(event)}`);
      // The listener is added before the recent events are read, and both happen in one turn of the event loop, so no
      // event is missed and none comes twice.
      const send = streams.open(reply.raw, manager.onEvent(sendEvent));
      for (const event of manager.events()) sendEvent(event);
      // Marks the end of the recent events, and sends the headers even if there were none.
      send(': live');
    },
  );
}

export function createEventStreams(options: { readonly heartbeatMs?: number }): EventStreams {
  const ends = new Set<() => void>();
  let closed = false;

  function open(response: ServerResponse, onEnd: () => void): (message: string) => void {
    response.writeHead(200, {
      'content-type': 'text/event-stream; charset=utf-8',
      'cache-control': 'no-store',
      connection: 'close',
    });
    const beat = setInterval(() => response.write(':\n\n'), options.heartbeatMs ?? heartbeatMs);
    const finish = (): void => {
      clearInterval(beat);
      if (ends.delete(end)) onEnd();
    };
    const end = (): void => {
      finish();
      response.end();
    };
    ends.add(end);
    response.on('close', finish);
    response.on('error', finish);
    if (closed) end();
    return (message) => {
      if (!ends.has(end)) return;
      if (response.writableLength <= maxUnsentBytes) return void response.write(`${message}\n\n`);
      finish();
      response.destroy();
    };
  }

  return {
    open,
    close() {
      closed = true;
      for (const end of [...ends]) end();
    },
  };
}
