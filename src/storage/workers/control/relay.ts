// Carries the component protocol between the workers and the control thread's sessions, in both directions and in order.
// This is the slow path: for hosts without workers, on a detour, and while no lane can be had.

import { errorData, errorFrom, HoldfastError, ifError } from '../../../model/errors.ts';
import type { ComponentId } from '../../../model/ids.ts';
import type { Environment } from '../../../peer/environment.ts';
import type { Reply } from '../../../peer/peer.ts';
import { failing } from '../../../peer/replies.ts';
import { typedPeer } from '../../../peer/typed-peer.ts';
import { releaseBuffer } from '../../../ports/buffers.ts';
import type { ComponentMessages } from '../../block/messages.ts';
import { objectOf } from '../../block/orphans.ts';
import { type ControlProcedures, type Handle, type Relayed, servedBy } from '../procedures.ts';
import type { Worker, WorkerPool } from './worker-pool.ts';

interface RelayOptions extends Pick<Environment, 'peer' | 'clock'> {
  readonly pool: WorkerPool;
  readonly count: number;
  readonly timeoutMs: number;
  /** The components are being closed, so no worker may be started for them. */
  readonly isStopping: () => boolean;
  readonly ownerOf: (component: ComponentId) => Worker | null;
}

type Procedures = Pick<ControlProcedures, 'relay' | 'relayOneWay' | 'working' | 'workersOf'>;

/** Starts to serve other hosts, and returns what the workers call. */
export function startRelay(options: RelayOptions): Procedures {
  const { peer, clock, pool, count, timeoutMs, isStopping } = options;
  const typed = typedPeer<ComponentMessages>(peer);
  const replies = new Map<Handle, Reply>();
  const stopping = () => new HoldfastError('unreachable', `the daemon of ${peer.self} is stopping`);

  /** The start of a worker must not cost a replica. */
  function keepAliveDuringStart(worker: Worker, reply: Reply): void {
    if (!worker.isStarting) return;
    reply.working();
    clock.after(timeoutMs / 4, () => keepAliveDuringStart(worker, reply));
  }

  function forward(worker: Worker, relayed: Relayed, reply: Reply): void {
    const { calls } = worker;
    keepAliveDuringStart(worker, reply);
    const request = pool.newHandle();
    replies.set(request, reply);
    calls.call('request', request, ...relayed).then(
      ([error, answer, bytes]) => {
        replies.delete(request);
        if (error === null) reply.ok(answer, bytes);
        else reply.fail(errorFrom(error));
      },
      (error: unknown) => {
        replies.delete(request);
        failing(reply)(error);
      },
    );
  }

  for (const [type, thread] of Object.entries(servedBy)) {
    if (thread !== 'worker') continue;
    peer.on(type, (from, body, payload, reply) => {
      const { component } = body as unknown as { readonly component: ComponentId };
      const home = isStopping() ? null : pool.of(objectOf(component));
      // An inspection needs no token, and must not take the component from its writer.
      const worker = type === 'component.inspect' ? options.ownerOf(component) : home;
      if (worker === null) return reply.fail(stopping());
      const isOneWay = type === 'component.clear' || type === 'component.equal';
      if (isOneWay) worker.calls.notify('oneWay', from, type, body, payload);
      else forward(worker, [from, type, body, payload], reply);
      releaseBuffer(payload);
    });
  }
  typed.on('component.workers', (_from, { object }, _payload, reply) => {
    if (isStopping() || pool.of(object) === null) reply.fail(stopping());
    else reply.ok(count);
  });

  return {
    relay: (withinMs, to, type, body, payload) =>
      new Promise((resolve) =>
        peer.request(to, type, body, payload, withinMs, (error, answer, bytes) =>
          resolve([error && errorData(error), answer, bytes]),
        ),
      ),
    relayOneWay: (to, type, body, payload) => peer.send(to, type, body, payload),
    working: (request) => replies.get(request)?.working(),
    async workersOf(host, object) {
      // A lane would take the storage network, which has failed or is not trusted yet.
      if (peer.isDetoured(host)) throw new HoldfastError('unreachable', `${host} is on a detour`);
      return typed
        .ask(host, 'component.workers', { object }, timeoutMs)
        .catch(ifError('bad-request', 0)); // a host without workers does not serve this message
    },
  };
}
