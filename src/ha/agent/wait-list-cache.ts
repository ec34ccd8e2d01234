// The master's wait list as its agents know it, so that any host can say why a VM waits.

import type { HostId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { Peer } from '../../peer/peer.ts';
import type { Waiting } from '../api.ts';

const pauseMs = 2000;
/** How many waiting VMs are told. The first ones are enough for people, and the list goes to all hosts. */
const mostTold = 200;

export class WaitingTold {
  readonly #peer: Peer;
  #isEmpty = true;
  #toldAtMs = Number.NEGATIVE_INFINITY;
  #heard: { readonly from: HostId; readonly atMs: number; readonly list: Waiting[] } | null = null;

  constructor(peer: Peer) {
    this.#peer = peer;
  }

  /** For the master: sends the list as long as any VM waits, and once more when none does. */
  tell(hosts: Iterable<HostId>, waiting: () => Waiting[], nowMs: number): void {
    if (nowMs < this.#toldAtMs + pauseMs) return;
    this.#toldAtMs = nowMs;
    const list = waiting().slice(0, mostTold);
    if (list.length === 0 && this.#isEmpty) return;
    this.#isEmpty = list.length === 0;
    const connected = [...hosts].filter((host) => this.#peer.isConnected(host));
    this.#peer.sendAll(connected, 'ha.waiting', list as unknown as JsonValue);
  }

  heard(from: HostId, list: Waiting[], atMs: number): void {
    this.#heard = { from, atMs, list };
  }

  /** For an agent: the last list of this master, or none if that is too old. */
  of(master: HostId | null, nowMs: number): Waiting[] {
    const heard = this.#heard;
    return heard?.from === master && nowMs - heard.atMs < 3 * pauseMs ? heard.list : [];
  }
}
