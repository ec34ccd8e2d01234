// Copies the master's wait list to its agents, so that any host can say why a VM waits.

import type { HostId } from '../../model/ids.ts';
import type { TypedPeer } from '../../peer/typed-peer.ts';
import type { Waiting } from '../api.ts';
import type { HaMessages } from '../messages.ts';

const sendEveryMs = 2000;
/** The list goes to all hosts and is only shown to users, so its beginning is enough. */
const maxEntries = 200;

export class WaitListCache {
  readonly #peer: TypedPeer<HaMessages>;
  #wasEmpty = true;
  #sentAtMs = Number.NEGATIVE_INFINITY;
  #received: { from: HostId; atMs: number; list: readonly Waiting[] } | null = null;

  constructor(peer: TypedPeer<HaMessages>) {
    this.#peer = peer;
  }

  /** For the master: sends the list as long as any VM waits, and once more when none does. */
  publish(hosts: Iterable<HostId>, waiting: () => Waiting[], nowMs: number): void {
    if (nowMs < this.#sentAtMs + sendEveryMs) return;
    this.#sentAtMs = nowMs;
    const list = waiting().slice(0, maxEntries);
    if (list.length === 0 && this.#wasEmpty) return;
    this.#wasEmpty = list.length === 0;
    const connected = [...hosts].filter((host) => this.#peer.isConnected(host));
    this.#peer.sendAll(connected, 'ha.waiting', list);
  }

  receive(from: HostId, list: readonly Waiting[], atMs: number): void {
    this.#received = { from, atMs, list };
  }

  /** For an agent: the last list of this master; empty if that is too old. */
  of(master: HostId | null, nowMs: number): Waiting[] {
    const last = this.#received;
    return last?.from === master && nowMs - last.atMs < 3 * sendEveryMs ? [...last.list] : [];
  }
}
