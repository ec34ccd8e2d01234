// The real history of a host that never meets another and has no files.

import type { Manager } from '../../../src/manager/api.ts';
import { ClusterHistory } from '../../../src/manager/history/history.ts';
import { hostId } from '../../../src/model/ids.ts';
import type { Peer } from '../../../src/peer/peer.ts';
import type { Log } from '../../../src/ports/log.ts';

/** `host-2` is a member that is down. */
export function loneHistory(
  manager: Pick<Manager, 'events' | 'onEvent' | 'vm'>,
  log: Log,
): ClusterHistory {
  const self = hostId('host-1');
  const handlers = new Map();
  const peer = {
    self,
    isConnected: (host) => host === self,
    serve: (type, handler) => handlers.set(type, handler),
    ask: async (_to, type, body) => handlers.get(type)(body, { from: self }),
  } as unknown as Peer;
  return new ClusterHistory({
    self,
    log,
    run: 'a1',
    files: null,
    peers: [peer],
    level: () => 2,
    members: () => [self, hostId('host-2')],
    vm: (nameOrId) => manager.vm(nameOrId),
    events: { all: () => manager.events(), onEvent: (listener) => manager.onEvent(listener) },
    clock: {
      // The fake's events are from the first moments of 1970.
      wallTime: () => manager.events().length,
      now: () => performance.now(),
      defer: queueMicrotask,
      after(delayMs, callback) {
        const timer = setTimeout(callback, Math.min(delayMs, 20));
        return { cancel: () => clearTimeout(timer) };
      },
    },
  });
}
