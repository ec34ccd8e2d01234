// How much of the cluster this host sees. What lies beyond a split, it can neither judge nor call down.

import type { HostId } from '../../model/ids.ts';
import { isDown, mayBeSplit } from '../../model/monitoring/split.ts';
import type { HostContext } from './host.ts';

export interface Sight {
  /** Too many hosts are silent to call them down. */
  readonly lacksMajority: boolean;
  /** The hosts that are up, or may be, and that one of the networks does not reach. */
  readonly beyond: readonly HostId[];
}

export function sightOf({ ha, storage, settings, timings }: HostContext): Sight {
  const reached = new Set(storage.hosts().flatMap((it) => (it.reachable ? it.host : [])));
  const hosts = ha.hosts().map(({ host, state, silentForMs }) => ({
    host,
    state,
    storage: reached.has(host) ? 'ok' : 'unreachable',
    isOnHa: silentForMs !== null && silentForMs < timings.failAfterMs,
    maintenance: settings.get('maintenance', host) !== null,
  }));
  const lacksMajority = mayBeSplit(hosts);
  const beyond = hosts
    .filter((it) => (isDown(it) ? lacksMajority : !it.isOnHa || !reached.has(it.host)))
    .map(({ host }) => host);
  return { lacksMajority, beyond };
}
