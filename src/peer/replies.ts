// The answering side of a request. A reply is sent only over the session that brought the request: a later session may
// lead to a restarted daemon, whose requests have the same ids.

import { asHoldfastError, errorCatalogue, errorData, type HoldfastError } from '../model/errors.ts';
import type { HostId } from '../model/ids.ts';
import type { JsonValue } from '../model/json.ts';
import type { Clock } from '../ports/clock.ts';
import { type Handler, type Reply, type ServeOptions, type Service, WithPayload } from './api.ts';
import { type Frame, noPayload } from './frame.ts';
import type { Links } from './links.ts';

const bulkKeepaliveMs = 500;

/** The reply to a one-way message, which goes nowhere. */
export const noReply: Reply = {
  ok: () => {},
  fail: () => {},
  working: () => {},
  isAwaited: () => false,
};

export function replyTo(to: HostId, request: Frame, links: Links, clock: Clock): Reply {
  const session = links.sessionOf(to);
  let isAnswered = false;
  const answer = (kind: 'reply' | 'failure' | 'working', body: JsonValue, payload: Uint8Array) => {
    if (isAnswered) return;
    isAnswered = kind !== 'working';
    if (links.sessionOf(to) !== session) return; // the request has failed for the caller already
    const frame = { kind, requestId: request.requestId, type: request.type, body, payload };
    if (links.isBulk(to, request.type, payload)) sendBulk(to, frame, links, clock);
    else links.send(to, frame);
  };
  return {
    ok: (body, payload = noPayload) => answer('reply', body, payload),
    fail: (error) => answer('failure', encodeError(error), noPayload),
    working: () => answer('working', null, noPayload),
    isAwaited: () => links.isConnected(to) && links.sessionOf(to) === session,
  };
}

/** The receiver knows the default hint of each code. */
function encodeError(error: HoldfastError): JsonValue {
  const whole = errorData(error);
  const { todo, actions: _, ...short } = whole;
  return (todo === errorCatalogue[error.code].hint ? short : whole) as unknown as JsonValue;
}

/** A bulk reply may queue behind others. Until it is sent, keepalives stop the caller from timing out. */
function sendBulk(to: HostId, frame: Frame, links: Links, clock: Clock): void {
  const session = links.sessionOf(to);
  let isQueued = true;
  links.send(to, frame, () => (isQueued = false));
  const keepalive = () => {
    if (!isQueued || links.sessionOf(to) !== session) return;
    const working: Frame = { ...frame, kind: 'working', body: null, payload: noPayload };
    if (links.send(to, working)) clock.after(bulkKeepaliveMs, keepalive);
  };
  keepalive();
}

/** Returns a rejection handler that fails the request with the promise's error. */
export function failing(reply: Pick<Reply, 'fail'>): (error: unknown) => void {
  return (error) => reply.fail(asHoldfastError(error));
}

/** A service that returns no promise is answered in the same turn. What it throws is logged, unlike a rejection. */
export function serving(
  service: Service,
  clock: Clock,
  { keepaliveMs }: ServeOptions,
  onRejection: (error: unknown) => void,
): Handler {
  return (from, body, payload, reply) => {
    const answer = (response: Awaited<ReturnType<Service>>): void => {
      if (response instanceof WithPayload) reply.ok(response.body, response.payload);
      else reply.ok(response ?? null);
    };
    const work = service(body, { from, payload, isAwaited: reply.isAwaited });
    if (!(work instanceof Promise)) return answer(work);
    const answered = work.then(answer, (error: unknown) => {
      onRejection(error);
      failing(reply)(error);
    });
    if (keepaliveMs === undefined) return;
    const keepalive = (): void => {
      reply.working();
      if (reply.isAwaited()) timer = clock.after(keepaliveMs, keepalive);
    };
    let timer = clock.after(keepaliveMs, keepalive);
    void answered.finally(() => timer.cancel());
  };
}
