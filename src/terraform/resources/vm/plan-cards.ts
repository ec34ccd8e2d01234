// Plans the network cards of a VM: each block gets the name and the MAC address of the card that it means.

import { withoutSecurity } from '../../../model/network/card-security.ts';
import { type Card, cardNames, matchCards } from '../../../model/vm/device-labels/cards.ts';
import type { Diagnostics } from '../../diagnostics.ts';
import { tidy } from '../../schema/text.ts';
import { hasUnknown, unknownValue, type Values } from '../../schema/values.ts';
import type { Change } from '../resource.ts';
import { addressesOf, cardsOf } from './definition.ts';

export function planCards({ config, prior, planned }: Change, diagnostics: Diagnostics): unknown {
  const entries = cardsOf(config);
  const complete = (chosen: (index: number) => Values): Values[] =>
    cardsOf(planned).map((card, index) => {
      const { name, mac, label, guestName } = { ...chosen(index), ...entries[index] };
      return { ...card, name, mac, label, guestName };
    });
  if (planned['nics'] === unknownValue) return unknownValue;
  const open = {
    name: unknownValue,
    mac: unknownValue,
    label: unknownValue,
    guestName: unknownValue,
  };
  if (prior === null && config['clone'] === undefined) {
    return complete((index) => ({ name: `nic${index}`, mac: unknownValue }));
  }
  if (prior === null || hasUnknown(entries.map(withoutSecurity))) return complete(() => open);
  const vm = `VM ${String(prior['name'])}`;
  try {
    const before = cardsOf(prior);
    const matched = matchCards(cardsOf(tidy(prior)), cardsOf(tidy(config))).map((card) =>
      before.find(({ mac }) => card && mac?.trimEnd() === card.mac),
    );
    // A state of release 0.4.0 gets the names when it is refreshed.
    const nameOf = (card: Card): string => card.name ?? `nic${before.indexOf(card)}`;
    const names = cardNames(
      before.map(nameOf),
      matched.map((card) => card && nameOf(card)),
    );
    const cards = complete((index) => ({
      ...(matched[index] ?? { name: names[index], mac: unknownValue }),
    }));
    addressesOf({ ...planned, nics: cards }); // throws if one could be for two cards
    for (const card of before.filter((one) => !matched.includes(one))) {
      const detail = `No block means the card ${card.mac} on ${card.bridge ?? 'the user network'}. The other cards stay, although the plan compares blocks by position.`;
      diagnostics.warn(`This plan removes ${nameOf(card)} of ${vm}`, detail);
    }
    return cards;
  } catch (error) {
    diagnostics.failure(`The cards of ${vm} are ambiguous`, error);
    return complete(() => open);
  }
}
