// Flow control for votes on a witness's line. Heartbeats share the connection, and a burst of whole records would hold them
// up until leases lapse. So only a window of bytes is unanswered at a time, and further messages wait here, in order.
//
// To the protocols above, this queue is a part of the session: it ends with it, and a message that has waited for too long
// is lost.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { Environment } from '../../peer/environment.ts';
import { noPayload } from '../../peer/frame.ts';
import type { Peer } from '../../peer/peer.ts';
import type { Topology } from './topology.ts';

/** The windows of all hosts together: half a second at 2 Mbit/s. */
const lineWindowBytes = 128 * 1024;

interface PacedPeerOptions extends Pick<Environment, 'peer' | 'clock'> {
  readonly topology: Pick<Topology, 'isFar'>;
  readonly maxWaitMs: number;
  /** The expected size of a request's reply. */
  readonly replyBytes: (to: HostId, type: string, body: JsonValue) => number;
}

interface Waiting {
  readonly sinceMs: number;
  /** Of the request and its reply; 0 for a one-way message, which only keeps its place. */
  readonly bytes: number;
  send(answered: () => void): void;
  fail(error: HoldfastError): void;
}

interface Line {
  readonly queue: Waiting[];
  unansweredBytes: number;
}

export function pacedPeer(options: PacedPeerOptions): Peer {
  const { peer, clock, topology } = options;
  const lines = new Map<HostId, Line>();
  const isPaced = (host: HostId) => topology.isFar(host) && peer.isConnected(host);

  function submit(host: HostId, message: Omit<Waiting, 'sinceMs'>): void {
    const line = lines.getOrInsertComputed(host, () => ({ queue: [], unansweredBytes: 0 }));
    line.queue.push({ ...message, sinceMs: clock.now() });
    advance(host, line);
  }

  function advance(host: HostId, line: Line): void {
    const windowBytes = lineWindowBytes / Math.max(1, peer.connected().length - 1);
    for (let next = line.queue[0]; next !== undefined; next = line.queue[0]) {
      const { bytes, sinceMs, send, fail } = next;
      const isLate = clock.now() - sinceMs > options.maxWaitMs;
      const fits = bytes === 0 || line.unansweredBytes + bytes <= windowBytes;
      if (!isLate && !fits && line.unansweredBytes > 0) return;
      line.queue.shift();
      if (isLate) fail(new HoldfastError('timeout', `the line to ${host} is congested`));
      else {
        line.unansweredBytes += bytes;
        send(() => {
          line.unansweredBytes -= bytes;
          advance(host, line);
        });
      }
    }
  }

  peer.onSession((host) => {
    const lost = lines.get(host)?.queue.splice(0) ?? [];
    lines.delete(host);
    for (const { fail } of lost)
      fail(new HoldfastError('unreachable', `The session with ${host} has ended`));
  });

  return {
    ...peer,
    send(to, type, body, payload = noPayload) {
      const send = () => peer.send(to, type, body, payload);
      if (isPaced(to)) submit(to, { bytes: 0, send, fail() {} });
      else send();
    },
    request(to, type, body, payload, timeoutMs, done) {
      if (!isPaced(to)) return peer.request(to, type, body, payload, timeoutMs, done);
      submit(to, {
        bytes: JSON.stringify(body).length + payload.length + options.replyBytes(to, type, body),
        send: (answered) =>
          peer.request(to, type, body, payload, timeoutMs, (...reply) => {
            answered();
            done(...reply);
          }),
        fail: (error) => clock.defer(() => done(error, null, noPayload)),
      });
    },
  };
}
