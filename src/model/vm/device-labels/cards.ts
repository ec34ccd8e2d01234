// Decides which network card of a VM each entry of a definition means, for `apply` and for the provider.

import { HoldfastError } from '../../errors.ts';
import { nicNames, type PortForward, type VlanMembership } from '../nic.ts';
import type { Labelled } from './labels.ts';

/** A card, or an entry for one. */
export interface Card extends Labelled, VlanMembership {
  readonly name?: string;
  readonly mac?: string;
  readonly guestName?: string;
  readonly bridge?: string;
  readonly model?: string;
  readonly mtu?: number;
  readonly queues?: number;
  readonly restrict?: boolean;
  readonly forwards?: readonly Partial<PortForward>[];
}

export const plainMac = (mac: string): string => mac.toLowerCase().replaceAll('-', ':');

const identities: readonly ((card: Card) => string | undefined)[] = [
  ({ label }) => label,
  ({ mac }) => mac && plainMac(mac),
  ({ guestName }) => guestName,
];

const networkOf = ({ bridge, vlan, vlans }: Card): string =>
  JSON.stringify([bridge, vlan, vlans?.join()]);

function settingsOf(card: Card): string {
  const { model = 'virtio', mtu, queues, restrict = false, forwards = [] } = card;
  const ports = forwards.map(({ hostPort, guestPort }) => [hostPort, guestPort]);
  return JSON.stringify([networkOf(card), model, mtu, queues, restrict, ports]);
}

/** For each entry, its card; undefined for a new one. Cards are found by label, then by MAC address, then by guest
 * name, then by their settings, then by their network, and only then by position. Throws if that leaves a choice. */
export function matchCards<Present extends Card>(
  cards: readonly Present[],
  entries: readonly Card[],
): (Present | undefined)[] {
  const found: (Present | undefined)[] = entries.map(() => undefined);
  const open = () => [...entries.keys()].filter((index) => found[index] === undefined);
  const left = () => cards.filter((card) => !found.includes(card));
  const entry = (index: number) => entries[index] as Card;
  const mayBe = (index: number, card: Card): boolean =>
    (entry(index).label && card.label) === undefined;

  for (const keyOf of identities) {
    for (const index of open().filter((one) => keyOf(entry(one)) !== undefined)) {
      found[index] = left().find((card) => keyOf(card) === keyOf(entry(index)));
    }
  }
  for (const keyOf of [settingsOf, networkOf]) {
    for (const key of new Set(open().map((index) => keyOf(entry(index))))) {
      const alike = open().filter((index) => keyOf(entry(index)) === key);
      const group = left().filter((it) => keyOf(it) === key && alike.some((at) => mayBe(at, it)));
      const takers = alike.filter((index) => group.some((card) => mayBe(index, card)));
      const hasEqualSurplus = keyOf === settingsOf && takers.length > group.length;
      if (takers.length !== group.length && !hasEqualSurplus) continue;
      // Of equal entries, those are new that are not in the place of such a card.
      const isPlaced = (index: number) => group.some((card) => card === cards[index]);
      for (const index of hasEqualSurplus
        ? [...takers.filter(isPlaced), ...takers.filter((it) => !isPlaced(it))]
        : takers) {
        found[index] = group.find((card) => !found.includes(card) && mayBe(index, card));
      }
    }
  }
  const unlabelled = open().filter((index) => entry(index).label === undefined);
  const isShared = (card: Card): boolean =>
    open().some((index) => mayBe(index, card) && networkOf(entry(index)) === networkOf(card));
  const isUneven = unlabelled.length > 0 && unlabelled.length !== left().length;
  if (left().some((card) => isUneven || isShared(card))) throw ambiguous(left());
  for (const index of unlabelled) found[index] = left().find((card) => card === cards[index]);
  return found;
}

function ambiguous(cards: readonly Card[]): HoldfastError {
  const list = cards.map(({ name = 'a card', mac }) => `${name} (${mac})`).join(', ');
  return new HoldfastError('conflict', `The definition does not say what becomes of ${list}`, {
    hint: 'Give the cards that stay their `mac`, or add, change and remove cards in separate steps.',
  });
}

/** The name of each entry's card. A new card avoids the name of one that leaves, so that a guest sees two cards. */
export function cardNames(
  present: readonly string[],
  matched: readonly (string | undefined)[],
): string[] {
  const free = [
    ...nicNames.filter((name) => !present.includes(name)),
    ...present.filter((name) => !matched.includes(name)),
  ];
  return matched.map((name) => name ?? (free.shift() as string));
}

export function byCardName<Value>(
  byLabelOrName: Readonly<Record<string, Value>>,
  cards: readonly Card[],
): Record<string, Value> {
  const nameOf = (key: string) => cards.find(({ label }) => label === key)?.name ?? key;
  const entries = Object.entries(byLabelOrName);
  return Object.fromEntries(entries.map(([key, value]) => [nameOf(key), value]));
}

/** `cards` are in the order of the definition. In a new VM `nic1` is the second of them, but after a removal that name may
 * be another's. Throws if both readings are possible and differ. */
export function addressesByCard<Value>(
  addresses: Readonly<Record<string, Value>>,
  cards: readonly Card[],
): Record<string, Value> {
  const keys = Object.keys(addresses).filter((key) => cards.every(({ label }) => label !== key));
  const atPosition = (key: string) => cards[nicNames.indexOf(key)]?.name;
  const unclear = keys.find((key) => atPosition(key) !== key);
  if (unclear === undefined || !keys.every(atPosition)) return byCardName(addresses, cards);
  if (keys.every((key) => cards.some(({ name }) => name === key))) {
    const text = `The address for ${unclear} may be meant for that card, or for ${atPosition(unclear)}, which is in its place`;
    const hint = `Give the card a label, and write that instead of ${unclear}.`;
    throw new HoldfastError('conflict', text, { hint });
  }
  const entries = Object.entries(addresses).map(([key, value]) => [atPosition(key) ?? key, value]);
  return byCardName(Object.fromEntries(entries) as Record<string, Value>, cards);
}
