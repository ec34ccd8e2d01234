// What a host enforces on the bridge port of each card of a guest. It follows from the VM's definition alone.

import { type CardFirewall, type CardSecurity, hasSecurity } from '../network/card-security.ts';
import { counterOf, type Direction, type FirewallRule, type Verdict } from '../network/firewall.ts';
import { isBridged } from './nic.ts';
import type { VmSpec } from './vm.ts';

export type CountedRule = Omit<FirewallRule, 'comment'> & { readonly counter: string };

export interface PortFirewall extends Readonly<Record<Direction, Verdict>> {
  /** Those of all the card's groups. */
  readonly rules: readonly CountedRule[];
}

export interface PortRules extends Omit<CardSecurity, 'firewall'> {
  readonly firewall?: PortFirewall;
}

/** By the name of the card. Null: it has no rules. */
export type PortRulesByCard = Readonly<Record<string, PortRules | null>>;

/** By `counterOf`. Of TCP a rule counts the attempts to connect, and of other protocols the packets in its direction. */
export type RuleCounts = Readonly<
  Record<string, { readonly packets: number; readonly bytes: number }>
>;

type Definition = Pick<VmSpec, 'nics' | 'firewallGroups'>;

function firewallOf(card: CardFirewall, { firewallGroups }: Definition): PortFirewall {
  // A group whose copy is missing may have had any rule.
  if (card.groups.some((id) => firewallGroups?.[id] === undefined))
    return { in: 'drop', out: 'drop', rules: [] };
  const rules = card.groups.flatMap((id) =>
    (firewallGroups?.[id]?.rules ?? []).map(({ comment: _, ...rule }) => ({
      ...rule,
      counter: counterOf(id, rule),
    })),
  );
  return { in: card.in, out: card.out, rules };
}

export function portRulesOf(definition: Definition): PortRulesByCard {
  const cards = (definition.nics ?? []).filter(isBridged).map((nic): [string, PortRules | null] => {
    if (!hasSecurity(nic)) return [nic.name, null];
    const { filter, addresses, floating, allow, firewall } = nic;
    const rules: PortRules = {
      ...(filter && { filter }),
      ...(addresses && { addresses }),
      ...(floating && { floating }),
      ...(allow && { allow }),
      ...(firewall && { firewall: firewallOf(firewall, definition) }),
    };
    return [nic.name, rules];
  });
  return Object.fromEntries(cards);
}

/** Later ones win. Undefined: no card has rules. */
export function mergedRules(
  ...all: readonly (PortRulesByCard | undefined)[]
): Readonly<Record<string, PortRules>> | undefined {
  const cards = Object.entries(Object.assign({}, ...all) as PortRulesByCard);
  const kept = cards.filter((card): card is [string, PortRules] => card[1] !== null);
  return kept.length === 0 ? undefined : Object.fromEntries(kept);
}
