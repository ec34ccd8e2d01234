// Judges each bridge by its uplinks: the ports that lead to other machines. The bridge's own carrier says nothing,
// because any guest's tap keeps it up.

import type { NetworkFault } from '../../model/network/guest-networks.ts';
import { isBridge, type Link } from './links.ts';

/** What Docker, Podman, LXC, Incus, systemd-nspawn and Proxmox call the host's end of a container's veth. */
const containerVeth = /^(veth|v[be]-|fw(pr|ln)\d)/;

/** A bridge is judged by the ports of the highest rank that it has had. A veth may lead to a network or to a container,
 * so it counts only on a bridge without a better uplink. */
const ranks = { none: 0, veth: 1, device: 2 } as const;

function rankOf({ kind, name }: Link): number {
  if (kind === 'tun' || kind === 'dummy') return ranks.none;
  if (kind !== 'veth') return ranks.device;
  return containerVeth.test(name) ? ranks.none : ranks.veth;
}

export interface BridgeHealth {
  readonly cause: NetworkFault['cause'] | null;
  /** The uplinks that forward. None, and no `cause`: the bridge is meant to stay within this host. */
  readonly uplinks: readonly string[];
}

export class Uplinks {
  /** By the bridge's name, so that a bridge which is made again still misses its uplink. */
  readonly #ranks = new Map<string, number>();
  #links: readonly Link[] = [];

  /** Returns the health of each bridge. Of those that are gone, it remembers only the ones in `used`. */
  judge(links: readonly Link[], used: ReadonlySet<string>): Map<string, BridgeHealth> {
    this.#links = links;
    const bridges = links.filter(isBridge);
    for (const name of this.#ranks.keys())
      if (!used.has(name) && !bridges.some((one) => one.name === name)) this.#ranks.delete(name);
    for (const { name } of bridges)
      this.#ranks.set(name, Math.max(this.#ranks.get(name) ?? 0, ...this.#ports(name).map(rankOf)));
    return new Map(bridges.map((bridge) => [bridge.name, this.#health(bridge, [])]));
  }

  /** Names each way by which frames now leave through these uplinks: the uplink, and the port that a bond below it uses.
   * A port that has failed and returned between two looks has a new name, because another has carried frames meanwhile. */
  paths(uplinks: readonly string[]): string[] {
    return this.#links
      .filter(({ name }) => uplinks.includes(name))
      .flatMap((link) => [link.name, ...this.#activePorts(link)]);
  }

  /** The switches do not see the guests' addresses in a tunnel, so only VLANs are followed. */
  #activePorts(link: Link): string[] {
    if (link.activeAfterFailures !== undefined) return [`${link.name} ${link.activeAfterFailures}`];
    const lower = this.#links.filter(({ name }) => link.kind === 'vlan' && name === link.lower);
    return [...lower, ...this.#ports(link.name)].flatMap((one) => this.#activePorts(one));
  }

  #ports(master: string): Link[] {
    return this.#links.filter((link) => link.master === master);
  }

  /** `above` has the links that are being judged by this one: a tunnel may run over the bridge that it is a port of. */
  #health(bridge: Link, above: readonly Link[]): BridgeHealth {
    if (!bridge.isUp) return { cause: 'down', uplinks: [] };
    const rank = this.#ranks.get(bridge.name) ?? ranks.none;
    if (rank === ranks.none) return { cause: null, uplinks: [] };
    const uplinks = this.#ports(bridge.name)
      .filter((port) => rankOf(port) === rank && port.isForwarding)
      .filter((port) => this.#works(port, [...above, bridge]))
      .map(({ name }) => name);
    return { cause: uplinks.length === 0 ? 'no-uplink' : null, uplinks };
  }

  /** A VXLAN, a bond without link monitoring and a VLAN on another bridge all stay up when the cable below is pulled. */
  #works(link: Link, above: readonly Link[]): boolean {
    if (!link.isOperational || above.includes(link)) return false;
    if (isBridge(link)) return this.#health(link, above).cause === null;
    const isBond = link.kind === 'bond' || link.kind === 'team';
    const below = isBond
      ? this.#ports(link.name)
      : this.#links.filter(({ name }) => name === link.lower);
    if (below.length === 0) return !isBond;
    return below.some((one) => this.#works(one, [...above, link]));
  }
}
