// Admission control: each request waits in the queue before anything else is done for it, and one that is shed gets
// status 429. See docs/internals/protocols/load-shedding.md.

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { FastifyRequest } from 'fastify';
import type { Timer } from '../../../ports/clock.ts';
import type { ErrorReply } from '../../../schema/common.ts';
import type { Route } from '../../routes/route-list.ts';
import { turns } from '../turns.ts';
import { type QueuedRequest, RequestQueue } from './request-queue.ts';

declare module 'fastify' {
  interface FastifyInstance {
    readonly admission: Admission;
  }
}

const retryAfterSeconds = 1;

const refusal = JSON.stringify({
  code: 'rate-limited',
  message: 'The host has too many requests, and has not carried this one out.',
  todo: 'Try again, or use another host.',
  details: { kind: 'overloaded' },
} satisfies ErrorReply);

function after(delayMs: number, callback: () => void): Timer {
  const timer = setTimeout(callback, delayMs).unref();
  return { cancel: () => clearTimeout(timer) };
}

export class Admission {
  readonly queue = new RequestQueue(turns.budget, after);
  /** Who has sent the request; null if the client has not signed in. Without remote access there is only one caller. */
  identify: (request: FastifyRequest) => string | null = () => '';

  /** Calls `begin` in the request's turn, or else answers the request. */
  admit(request: FastifyRequest, response: ServerResponse, begin: () => void): void {
    const { route } = request.routeOptions.config;
    const caller = this.identify(request);
    const lane = route?.key ?? '';
    if (caller === null) return this.admitAnonymous(request.raw, response, lane, begin);
    const priority = route?.isPowerAction ? 'power' : 'ordinary';
    const kind = kindOf(route);
    this.#add(request.raw, response, { class: priority, caller: `:${caller}`, lane, kind, begin });
  }

  admitAnonymous(
    request: IncomingMessage,
    response: ServerResponse,
    route: string,
    begin: () => void,
  ): void {
    const lane = `${request.socket.remoteAddress} ${route}`;
    this.#add(request, response, { class: 'anonymous', caller: '', lane, kind: 'change', begin });
  }

  #add(request: IncomingMessage, response: ServerResponse, queued: Omit<QueuedRequest, 'shed'>) {
    const end = this.queue.add({
      ...queued,
      // The `close` event comes later, and for a pipelined request never.
      begin: () => (request.socket.destroyed ? end() : queued.begin()),
      shed: () => refuse(request, response),
    });
    response.once('close', end);
  }
}

function kindOf(route: Route | undefined): QueuedRequest['kind'] {
  if (route?.isUpgrade) return 'upgrade';
  if (route?.stream || route?.isLongPoll || route?.isSlow) return 'open';
  return route?.method === 'GET' ? 'read' : 'change';
}

/** Bypasses the application's hooks, so that a refusal is cheap and leaves no entry in the audit log. */
function refuse(request: IncomingMessage, response: ServerResponse): void {
  // Closing a connection with an unread body would reset it, and the client could not tell that nothing was done.
  // The request of a batch has no connection, and never counts as complete.
  if (!request.complete && !request.readableEnded) {
    request.once('end', () => refuse(request, response)).resume();
    return;
  }
  response.sendDate = false; // clients take that header for the cluster's time
  response.writeHead(429, {
    'content-type': 'application/json; charset=utf-8',
    'content-length': refusal.length,
    'retry-after': String(retryAfterSeconds),
  });
  response.end(refusal);
}
