// In a project that requires an address filter, only an admin decides what a card may send as: its exemptions, and its MAC
// address, which could be a router's or a host's. Everybody else may repeat what the same card has on the same network.

import type { Manager } from '../../../manager/api.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { parseRange, rangeText } from '../../../model/network/address-range.ts';
import { plainMac } from '../../../model/vm/device-labels/cards.ts';
import { isBridged } from '../../../model/vm/nic.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import { type Work } from '../../../ports/slices.ts';
import type { Mark } from '../../../schema/marks.ts';
import type { NicChangeBody } from '../../../schema/vm/devices.ts';
import type { MarkedField } from '../access/marked-fields.ts';

type Projects = Manager['projects'];
type Card = Pick<
  NicChangeBody,
  'bridge' | 'privateNetwork' | 'vlan' | 'user' | 'mac' | 'allow' | 'floating'
>;

/** For a caller who is no admin. Call it after `checkRequest`, which gives a member's request its VM's id and its project. */
export function* assertCardPrivileges(
  projects: Projects,
  fields: readonly MarkedField[],
): Work<void> {
  const inPath = fields.filter(({ isInPath }) => isInPath);
  assertVm(projects, textOf(inPath, 'vm') ?? '', fields, false);
  for (const { inner } of fields.filter(({ mark }) => mark === 'plannedVm')) {
    yield;
    assertVm(projects, textOf(inner, 'newVm') ?? '', inner, true);
  }
}

function textOf(fields: readonly MarkedField[], mark: Mark): string | undefined {
  return fields
    .filter((field) => field.mark === mark)
    .map(({ holder, key }) => holder[key])
    .find((value) => typeof value === 'string');
}

/** A plan does not say which card an entry means, and changes nothing. */
function assertVm(
  projects: Projects,
  nameOrId: string,
  fields: readonly MarkedField[],
  isPlan: boolean,
): void {
  const known = projects.vmsCalled(nameOrId);
  const view =
    known.find(({ name }) => name === nameOrId) ?? known.find(({ vm }) => vm === nameOrId);
  const present = view?.spec;
  const project = textOf(fields, 'project') ?? present?.project;
  const stored = projects.stored(project ?? '');
  if (stored === null) return;
  // Without a required filter, only a floating address concerns others: it keeps them from having it.
  const checked = (card: Card): Card =>
    stored.filter ? card : { ...(card.floating && { floating: card.floating }) };
  const cards = cardsOf(present);
  const bridgeOf = (card: Card): string | undefined =>
    card.bridge ??
    (card.privateNetwork &&
      projects.privateBridge(card.privateNetwork, { ...present, ...(project && { project }) }));
  if (present && present.project !== project)
    for (const { mac: _, ...card } of cards) assertCard(project, checked(card), [], []);
  // A change keeps what it does not name, and a definition does not.
  const isSame = (own: unknown, given: unknown) =>
    (given === undefined && !isPlan) || (own ?? null) === (given ?? null);
  function staysOnNetwork({ bridge, vlan }: Card, { holder, key }: MarkedField): boolean {
    const card = holder[key] as Card;
    const isUnknown = card.privateNetwork !== undefined && bridgeOf(card) === undefined;
    return !isUnknown && isSame(bridge, bridgeOf(card)) && isSame(vlan, card.vlan);
  }
  const changes = fields.filter(({ mark }) => mark === 'card');
  for (const field of fields) {
    const { mark, holder, key } = field;
    if (mark !== 'card' && mark !== 'cardSecurity') continue;
    // `nicSecurity` applies after the request has moved the card, or has added another under its name.
    const moves =
      mark === 'card'
        ? [field]
        : changes.filter((one) => one.key === key || Array.isArray(one.holder));
    const same = cards.filter(
      (own) => (isPlan || own.name === key) && moves.every((one) => staysOnNetwork(own, one)),
    );
    assertCard(project, checked(holder[key] as Card), same, cards);
  }
}

const cardsOf = (spec: VmSpec | undefined) => (spec?.nics ?? []).filter(isBridged);

function assertCard(
  project: string | undefined,
  card: Card,
  same: readonly Card[],
  all: readonly Card[],
): void {
  if (card.user === true) return;
  const refusal = (what: string, hint: string) =>
    new HoldfastError('forbidden', `In project ${project}, ${what} needs the role admin`, { hint });
  const granted = same.flatMap(exemptionsOf);
  const wanted = exemptionsOf(card).find((one) => !granted.includes(one));
  if (wanted !== undefined) throw refusal(wanted, 'Leave it out, and ask an admin to add it.');
  const { mac } = card;
  if (mac === undefined || all.some((one) => one.mac === plainMac(mac))) return;
  throw refusal('choosing a MAC address', 'Leave `mac` out to get a generated one.');
}

function exemptionsOf({ allow, floating }: Card): string[] {
  const spelled = (floating ?? []).map((text) => {
    const range = parseRange(text);
    return range === null ? plainMac(text) : rangeText(range);
  });
  return [
    ...(allow ?? []).map((one) => `allow=${one}`),
    ...spelled.map((one) => `floating=${one}`),
  ];
}
