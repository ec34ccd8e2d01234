// RPC between this host and the others on one network: one-way messages, and requests with a reply or a timeout. There
// is one peer per network. A host may also address itself, so that no module needs a special case for that.
//
// Delivery is at most once. A request whose session breaks fails at once with `unreachable`; whether the other host
// carried it out is then unknown.

import { asHoldfastError, HoldfastError } from '../model/errors.ts';
import type { HostId } from '../model/ids.ts';
import { releaseBuffer } from '../ports/buffers.ts';
import type { Clock } from '../ports/clock.ts';
import { isBug } from '../ports/job-failures.ts';
import type { Jobs } from '../ports/jobs.ts';
import type { Log } from '../ports/log.ts';
import type { Transport, TransportEvents } from '../ports/transport.ts';
import type { Handler, Peer, SessionListener } from './api.ts';
import { decodeFrame, type Frame, noPayload } from './frame.ts';
import { Links } from './links.ts';
import { noReply, replyTo, serving } from './replies.ts';
import { Requests } from './requests.ts';

export type { Done, Peer, Reply } from './api.ts';

export function createPeer(options: {
  readonly self: HostId;
  readonly network: string;
  readonly transport: Transport;
  readonly clock: Clock;
  readonly log: Log;
  /** Is told of the bugs in handlers. */
  readonly jobs?: Jobs;
  /** Frames from hosts for which this is false are dropped. By default all are accepted. */
  readonly isHeard?: (host: HostId) => boolean;
  /** The only type of message that is sent to such a host. */
  readonly toUnheard?: string;
}): Peer & { start(): void; stop(): Promise<void> } {
  const { self, network, transport, clock, log, isHeard = () => true } = options;
  const handlers = new Map<string, Handler>();
  const listeners: SessionListener[] = [];
  const maySend = (to: HostId, { kind, type }: Frame): boolean =>
    (kind !== 'request' && kind !== 'oneWay') || isHeard(to) || type === options.toUnheard;
  const links = new Links(self, transport, clock, (frame) => receive(self, frame), maySend);
  const requests = new Requests(network, links, clock, log);

  const noteBug = (type: string, error: unknown) =>
    isBug(error) && options.jobs?.failures.note(`message ${type}`, '', error);

  function receive(from: HostId, frame: Frame): void {
    if (frame.kind !== 'request' && frame.kind !== 'oneWay') return requests.receive(from, frame);
    const reply = frame.kind === 'oneWay' ? noReply : replyTo(from, frame, links, clock);
    const handler = handlers.get(frame.type);
    if (handler === undefined) return reply.fail(unknownMessage(self, frame.type));
    try {
      handler(from, frame.body, frame.payload, reply);
    } catch (error) {
      if (!noteBug(frame.type, error))
        log.error(`${frame.type} from ${from} failed: ${String(error)}`, { network });
      // Not `bad-request`: callers take that to mean that nothing was done, which is unknown after an exception.
      reply.fail(asHoldfastError(error, 'internal'));
    }
  }

  const events: TransportEvents = {
    up(host) {
      links.sessionUp(host);
      for (const listener of listeners) listener(host, true, null);
    },
    down(host, end) {
      links.sessionDown(host);
      requests.sessionDown(host);
      for (const listener of listeners) listener(host, false, end);
    },
    frame(from, bytes) {
      if (!isHeard(from)) return;
      try {
        const frame = decodeFrame(bytes);
        if (frame.payload.length === 0) releaseBuffer(bytes);
        receive(from, frame);
      } catch (error) {
        log.warn(`dropped a frame from ${from}: ${String(error)}`, { network });
      }
    },
  };

  const peer: ReturnType<typeof createPeer> = {
    self,
    isConnected: (host) => links.isConnected(host),
    isDetoured: (host) => links.isDetoured(host),
    connected: () => links.connected(),
    send(to, type, body, payload = noPayload) {
      links.send(to, { kind: 'oneWay', requestId: 0, type, body, payload });
    },
    sendAll(to, type, body) {
      links.sendAll(to, { kind: 'oneWay', requestId: 0, type, body, payload: noPayload });
    },
    request(to, type, body, payload, timeoutMs, done) {
      requests.send(to, type, body, payload, timeoutMs, done);
    },
    ask: (to, type, body, timeoutMs) =>
      new Promise((resolve, reject) => {
        peer.request(to, type, body, noPayload, timeoutMs, (error, answer) =>
          error === null ? resolve(answer) : reject(error),
        );
      }),
    serve: (type, service, how = {}) =>
      peer.on(
        type,
        serving(service, clock, how, (error) => noteBug(type, error)),
      ),
    on(type, handler) {
      if (handlers.has(type)) throw new Error(`message "${type}" has a handler already`);
      handlers.set(type, handler);
    },
    onSession: (listener) => void listeners.push(listener),
    start: () => transport.start(events),
    async stop() {
      links.stop();
      requests.stop();
      await transport.stop();
    },
  };
  return peer;
}

/** Release 0.8.0 looks for these words. */
function unknownMessage(self: HostId, type: string): HoldfastError {
  return new HoldfastError('bad-request', `${self} knows no message "${type}"`);
}
