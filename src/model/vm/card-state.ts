// The security of a VM's cards over time. A running guest, a saved memory and a snapshot have cards of their own, but
// only the definition says what a card may send.

import { securityOf, withoutSecurity } from '../network/card-security.ts';
import { isBridged, type Nic, networkOf } from './nic.ts';
import { type PortRulesByCard, portRulesOf } from './port-rules.ts';
import type { VmSpec } from './vm.ts';

type Cards = Pick<VmSpec, 'nics'>;

function namesake(nic: Nic, { nics = [] }: Cards) {
  return isBridged(nic) ? nics.filter(isBridged).find(({ name }) => name === nic.name) : undefined;
}

/** The guest's cards that are on another network in the definition. What that says of them is meant for the other network,
 * so they keep their last rules until the next start. */
export function movingCards(guest: Cards, present: Cards): string[] {
  return (guest.nics ?? []).flatMap((nic) => {
    const now = namesake(nic, present);
    return now && networkOf(now) !== networkOf(nic) ? nic.name : [];
  });
}

/** The rules for a guest that has run before. */
export function presentRules({
  spec,
  activeSpec,
}: Record<'spec' | 'activeSpec', VmSpec>): PortRulesByCard {
  const moving = movingCards(activeSpec, spec);
  return Object.fromEntries(
    Object.entries(portRulesOf(spec)).filter(([name]) => !moving.includes(name)),
  );
}

/** For the cards that a guest has. One that has left the definition, or its network, keeps what it had. */
export function withPresentSecurity<Guest extends Cards>(guest: Guest, present: Cards): Guest {
  const nics = guest.nics?.map((nic) => {
    const now = namesake(nic, present);
    const isSame = now !== undefined && networkOf(now) === networkOf(nic);
    return isSame ? { ...withoutSecurity(nic), ...securityOf(now) } : nic;
  });
  return nics ? { ...guest, nics } : guest;
}

/** For the cards of a snapshot. Addresses and exemptions belong to a card on one network, so a card that returns, or
 * returns to another network, has none. */
export function revertedCards(cards: readonly Nic[], present: Cards): Nic[] {
  return cards.map((nic) => {
    if (!isBridged(nic)) return nic;
    const now = namesake(nic, present);
    const { addresses: _a, floating: _f, allow: _e, ...lasting } = securityOf(now ?? nic);
    const isSameNetwork = now !== undefined && networkOf(now) === networkOf(nic);
    return { ...withoutSecurity(nic), ...(isSameNetwork ? securityOf(now) : lasting) };
  });
}
