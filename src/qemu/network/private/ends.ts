// Finds the IP addresses at the ends of the tunnels. A member's address may be a host name.

import { lookup } from 'node:dns/promises';
import { isIP, SocketAddress } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { PrivateLayout } from '../../../ports/private-bridges.ts';
import type { Ends } from './isolation.ts';

const isLoopback = (address: string): boolean => address.startsWith('127.') || address === '::1';

/** As `ip` prints it. */
const canonical = (address: string): string =>
  new SocketAddress({ address, family: isIP(address) === 6 ? 'ipv6' : 'ipv4' }).address;

export class EndFinder {
  /** The last answer for each name, which stays valid while DNS is down. */
  readonly #known = new Map<string, readonly string[]>();

  /** `ends` is null for a cluster on loopback, whose daemons share their bridges. `missing` are the peers that have no
   * address of this host's IP version. */
  async find(layout: PrivateLayout): Promise<{ ends: Ends | null; missing: string[] }> {
    const [candidates = [], ...others] = await Promise.all(
      [layout.own, ...layout.peers].map((name) => this.#addressesOf(name)),
    );
    const local = Object.values(networkInterfaces()).flatMap((all = []) => all);
    const routable = candidates.filter((address) => !isLoopback(address));
    const own = routable.find((one) => local.some(({ address }) => address === one)) ?? routable[0];
    if (own === undefined) {
      if (candidates.length > 0 && others.flat().every(isLoopback))
        return { ends: null, missing: [] };
      throw new Error(`${layout.own} has no IP address that other hosts can reach`);
    }
    const found = others.map((all) => all.find((one) => isIP(one) === isIP(own)));
    const peers = new Set(found.flatMap((one) => (one === undefined || one === own ? [] : one)));
    const missing = layout.peers.filter((_, at) => found[at] === undefined);
    return { ends: { own, peers: [...peers].sort() }, missing };
  }

  async #addressesOf(name: string): Promise<readonly string[]> {
    const found = await lookup(name, { all: true }).catch(() => null);
    if (found !== null)
      this.#known.set(name, found.map(({ address }) => canonical(address)).sort());
    return this.#known.get(name) ?? [];
  }
}
