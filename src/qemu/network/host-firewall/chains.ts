// Judges the forward chains of the host's own firewall, which see bridged IP packets once `br_netfilter` is loaded.
//
// The question is what happens to the first packet of a connection from one port of a bridge to another. Its addresses and
// ports are unknown, and so is every condition that we do not understand. Both outcomes of those are followed, so a chain is
// said to drop everything only if no packet can pass it.

export type IpVersion = 4 | 6;

/** A packet of any protocol but ICMP that opens a connection. The firewall sees the bridge as both of its interfaces. */
export interface Opener {
  readonly bridge: string;
  readonly ipVersion: IpVersion;
}

export type Truth = boolean | 'maybe';
export type Condition = (packet: Opener) => Truth;
export const unknown: Condition = () => 'maybe';

/** Whatever is not understood counts as `accept`. */
export type Verdict =
  | { readonly kind: 'accept' | 'drop' | 'return' }
  | { readonly kind: 'jump' | 'goto'; readonly chain: string };

export interface Rule {
  readonly conditions: readonly Condition[];
  readonly verdict: Verdict;
}

/** A chain at the forward hook. */
export interface ForwardChain {
  readonly name: string;
  /** As its tool names it, such as `inet firewalld`. */
  readonly table: string;
  readonly tool: 'nft' | 'iptables' | 'iptables-legacy';
  readonly ipVersions: readonly IpVersion[];
  readonly policy: 'accept' | 'drop';
  /** Of all chains in its table, by name. */
  readonly rules: ReadonlyMap<string, readonly Rule[]>;
}

export const not = (truth: Truth): Truth => (truth === 'maybe' ? truth : !truth);

/** A name that ends in `wildcard` stands for all that begin so. */
export function isNamed(pattern: string, wildcard: string, { bridge }: Opener): boolean {
  return pattern.endsWith(wildcard) ? bridge.startsWith(pattern.slice(0, -1)) : pattern === bridge;
}

/** Whether an opener can have one of these states of connection tracking. */
export function hasState(states: readonly string[]): Truth {
  const ofOthers = /^(established|related|invalid|[sd]nat)$/i;
  return states.every((state) => ofOthers.test(state)) ? false : 'maybe';
}

export function hasProtocol(protocols: readonly string[]): Truth {
  return protocols.every((name) => /^(icmp|icmpv6|ipv6-icmp|1|58)$/.test(name)) ? false : 'maybe';
}

type Outcome = 'accept' | 'drop' | 'return';

/** How much of the traffic between the bridge's ports the chain drops. */
export function dropsOf(forward: ForwardChain, packet: Opener): 'all' | 'some' | 'none' {
  if (!forward.ipVersions.includes(packet.ipVersion)) return 'none';
  const known = new Map<string, ReadonlySet<Outcome>>();
  const outcomesOf = (chain: string): ReadonlySet<Outcome> => {
    const before = known.get(chain);
    if (before !== undefined) return before;
    const rules = forward.rules.get(chain);
    const outcomes = new Set<Outcome>(rules === undefined ? ['accept'] : []);
    known.set(chain, outcomes);
    for (const { conditions, verdict } of rules ?? []) {
      const truths = conditions.map((condition) => condition(packet));
      if (truths.includes(false)) continue;
      const ends = new Set('chain' in verdict ? outcomesOf(verdict.chain) : [verdict.kind]);
      const goesOn = verdict.kind === 'jump' && ends.delete('return');
      for (const end of ends) outcomes.add(end);
      if (!goesOn && !truths.includes('maybe')) return outcomes;
    }
    return outcomes.add('return');
  };
  const ends = [...outcomesOf(forward.name)].map((end) =>
    end === 'return' ? forward.policy : end,
  );
  if (!ends.includes('drop')) return 'none';
  return ends.includes('accept') ? 'some' : 'all';
}
