// Network faults of a lab: which directions between two hosts are cut, and what share of packets is lost. This class is
// pure; `rules` returns one host's nftables rules.
//
// The receiver drops the packets, so a single direction can be cut. But hosts use TCP, and a sender without
// acknowledgements soon stops sending: after a few segments a one-way cut is silent in both directions, as on a real
// network.

import type { Network, NetworkChoice } from '../../scenario/scenario.ts';
import { addressOf, interfaceOf, networkNames } from './namespaces.ts';

const perMillion = 1_000_000;

export class LinkFaults {
  readonly #hosts: readonly string[];
  readonly #shared: boolean;
  readonly #loss: Readonly<Record<Network, number>>;
  /** Cut links, each as `network from to`. */
  readonly #cut = new Set<string>();

  constructor(
    hosts: readonly string[],
    networks: 'separate' | 'shared',
    loss: Readonly<Record<Network, number>>,
  ) {
    this.#hosts = hosts;
    this.#shared = networks === 'shared';
    this.#loss = loss;
  }

  /** The existing networks; a shared one has the name of the first. */
  get networks(): readonly Network[] {
    return this.#shared ? ['storage'] : networkNames;
  }

  /** Cuts all links between hosts of different groups, and heals all others. */
  partition(choice: NetworkChoice, groups: readonly (readonly string[])[]): void {
    const groupOf = new Map(groups.flatMap((group, index) => group.map((host) => [host, index])));
    this.#pairs((from, to) => {
      this.#set(choice, from, to, groupOf.get(from) !== groupOf.get(to));
    });
  }

  block(choice: NetworkChoice, from: string, to: string): void {
    this.#set(choice, from, to, true);
  }

  unblock(choice: NetworkChoice, from: string, to: string): void {
    this.#set(choice, from, to, false);
  }

  isolate(choice: NetworkChoice, host: string): void {
    this.#pairs((from, to) => {
      if (from === host || to === host) this.#set(choice, from, to, true);
    });
  }

  heal(choice: NetworkChoice): void {
    this.#pairs((from, to) => this.#set(choice, from, to, false));
  }

  /** The complete input of `nft -f -` for a host's filter. It replaces the filter that was there, in one step. */
  rules(host: string): string {
    const lines = this.networks.flatMap((network) => {
      const at = `iifname "${interfaceOf(network)}"`;
      const mute = this.#hosts
        .filter((from) => this.#cut.has(`${network} ${from} ${host}`))
        .map((from) => addressOf(network, this.#hosts.indexOf(from)));
      const { storage, ha } = this.#loss;
      const share = this.#shared ? Math.max(storage, ha) : this.#loss[network];
      const lost = Math.round(share * perMillion);
      return [
        ...(mute.length === 0 ? [] : [`${at} ip saddr { ${mute.join(', ')} } drop`]),
        ...(lost === 0 ? [] : [`${at} numgen random mod ${perMillion} < ${lost} drop`]),
      ];
    });
    const chain = ['type filter hook input priority 0; policy accept;', ...lines];
    return `table inet lab {}
delete table inet lab
table inet lab {
  chain heard {
    ${chain.join('\n    ')}
  }
}
`;
  }

  #set(choice: NetworkChoice, from: string, to: string, cut: boolean): void {
    const chosen: readonly Network[] =
      choice === 'both' ? networkNames : this.#shared ? ['storage'] : [choice];
    for (const network of chosen) {
      const key = `${network} ${from} ${to}`;
      if (cut) this.#cut.add(key);
      else this.#cut.delete(key);
    }
  }

  #pairs(act: (from: string, to: string) => void): void {
    for (const from of this.#hosts) for (const to of this.#hosts) if (from !== to) act(from, to);
  }
}
