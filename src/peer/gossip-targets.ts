// Chooses the hosts for one round of anti-entropy. Changes and new sessions reach all hosts at once, so the rounds only
// repair what was lost, and a large cluster can take its hosts in turns.

import type { HostId } from '../model/ids.ts';
import type { Peer } from './api.ts';

/** Up to this many hosts, each round goes to all. */
const fewHosts = 12;
const hostsPerRound = 3;

export function gossipTargets(peer: Pick<Peer, 'self' | 'connected'>, round: number): HostId[] {
  const hosts = peer.connected();
  if (hosts.length <= fewHosts) return hosts.filter((host) => host !== peer.self);
  const turn = round + hosts.sort().indexOf(peer.self);
  const turns = Math.ceil(hosts.length / hostsPerRound);
  return hosts.filter((host, index) => host !== peer.self && (index + turn) % turns === 0);
}
