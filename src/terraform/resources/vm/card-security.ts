// The address filter and the firewall of a card. The cluster fills some of their attributes in, and an admin may set
// others on a member's VM. So the state has only those that the configuration has, and a change leaves the rest alone.

import { isDeepStrictEqual } from 'node:util';
import { ApiError } from '../../../api/client/client.ts';
import { changedSecurity, floatingText, ipText } from '../../../manager/network/cards/security.ts';
import type { WholeChange } from '../../../manager/vms/definition/partial-change.ts';
import { isWithin } from '../../../model/network/address-range.ts';
import { staticAddressOf } from '../../../model/network/blocked-cards.ts';
import {
  type CardSecurity,
  type FilterKind,
  meetsFilter,
} from '../../../model/network/card-security.ts';
import type { Card } from '../../../model/vm/device-labels/cards.ts';
import { lostProtection } from '../../../model/vm/lost-protection.ts';
import { settingKeys } from '../../../model/vm/settings/values.ts';
import type { Problem } from '../../../schema/problems.ts';
import { cardSecurity } from '../../../schema/vm/card-security.ts';
import type { NicRequestBody } from '../../../schema/vm/devices.ts';
import type { VmReply } from '../../../schema/vm/vm.ts';
import { AttributeError, type Diagnostics, problemsOf } from '../../diagnostics.ts';
import { hasUnknown, mapItems, type Values, valueAt } from '../../schema/values.ts';
import type { Context } from '../resource.ts';
import { cardsOf } from './definition.ts';

type Change = WholeChange;

const securityKeys = Object.keys(cardSecurity);

const cardNamed = (values: Values, name: string | undefined): Card | undefined =>
  cardsOf(values).find((card) => card.name === name);

const keysIn = (card: unknown): string[] =>
  securityKeys.filter((key) => valueAt(card, key) !== undefined);

const listText = (keys: readonly string[]): string => `\`${keys.join('`, `')}\``;

/** The cards of `found`, without the attributes that their blocks in `known` leave to others. */
export function managedCards(found: Values, known: Values): unknown {
  return mapItems(found['nics'], (card) => {
    const block = cardNamed(known, (card as Card).name);
    return mapItems(card, (value, key) =>
      securityKeys.includes(key) && valueAt(block, key) === undefined ? undefined : value,
    );
  });
}

export function mapGroups(cards: unknown, map: (groups: unknown[]) => unknown[]): unknown {
  return mapItems(cards, (card) => {
    const firewall = valueAt(card, 'firewall');
    const groups = valueAt(firewall, 'groups');
    if (!Array.isArray(groups)) return card;
    return { ...(card as Values), firewall: { ...(firewall as Values), groups: map(groups) } };
  });
}

/** As `managedCards`. A group is called as in `known`: by its id, or by the name that it had before this apply. */
export async function observedCards(
  { client, run }: Context,
  found: Values,
  known: Values,
): Promise<unknown> {
  const written = cardsOf(known).flatMap(
    (card) => valueAt(valueAt(card, 'firewall'), 'groups') ?? [],
  );
  const hasIds = written.some((name) => typeof name === 'string' && /^[0-9a-f]{32}$/.test(name));
  const all = hasIds ? await client.call('GET /v1/firewall-groups') : [];
  const spelled = (name: unknown): unknown => {
    const id = all.find((group) => group.name === name)?.id;
    const spellings = [name, id, run.formerGroupNames.get(String(name))];
    return spellings.find((one) => written.includes(one as string)) ?? name;
  };
  return mapGroups(managedCards(found, known), (groups) => groups.map(spelled));
}

/** What the schema cannot say about addresses. */
export function addressProblems(config: Values): Problem[] {
  return cardsOf(config).flatMap((card, index) =>
    Object.entries({ addresses: ipText, floating: floatingText }).flatMap(([key, check]) =>
      [valueAt(card, key)].flat().flatMap((text, at) => {
        if (typeof text !== 'string') return [];
        return problemsOf(() => check(`nics[${index}].${key}[${at}]`, text));
      }),
    ),
  );
}

/** Deleted lines are easy to overlook in a plan, above all after an import. */
export function warnOfRemovals(prior: Values, planned: Values, diagnostics: Diagnostics): void {
  const warnOfLoss = (key: string, from: unknown, to: unknown, path: string[]): void => {
    const loss = hasUnknown(to) ? null : lostProtection(key, from, to);
    const summary = `This plan takes a protection from VM ${String(prior['name'])}`;
    if (loss !== null) diagnostics.warn(summary, `With this change of ${key}, ${loss}.`, path);
  };
  for (const key of settingKeys) warnOfLoss(key, prior[key], planned[key], [key]);
  for (const [index, card] of cardsOf(planned).entries()) {
    const [before, kept] = [cardNamed(prior, card.name), keysIn(card)];
    const lost = keysIn(before).filter((key) => !kept.includes(key));
    if (lost.length === 0) {
      warnOfLoss(String(card.name), before, card, ['nics', String(index)]);
      continue;
    }
    diagnostics.warn(
      `This plan removes ${listText(lost)} from ${card.name} of VM ${String(prior['name'])}`,
      "The card's block does not have that. What the VM's project requires stays.",
      ['nics', String(index)],
    );
  }
}

/** A block stands for the whole card. This adds to each what the VM has, and the configuration leaves to others. */
export async function withUnmanagedSecurity(
  context: Context,
  prior: Values,
  planned: Values,
  change: Change,
  { spec }: VmReply,
): Promise<Change> {
  const nics = { ...change.nics };
  for (const card of spec.nics ?? []) {
    const request = nics[card.name];
    if (!request?.bridge) continue;
    const managed = keysIn(cardNamed(prior, card.name));
    const others = mapItems(card, (value, key) =>
      securityKeys.includes(key) && !managed.includes(key) ? value : undefined,
    ) as CardSecurity;
    const isReset = managed.includes('filter') && request.filter === undefined;
    const required = isReset ? await requiredFilter(context, planned) : null;
    const filter =
      request.filter ?? (isReset && meetsFilter(card.filter, required) ? required : card.filter);
    nics[card.name] = { ...changedSecurity(others, { filter: filter ?? null }), ...request };
  }
  return withFollowingAddresses(change.nics ? { ...change, nics } : change, planned, spec);
}

/** A filter that has only the card's cloud-init address, or none, gets the new one. Otherwise it would cut the guest off. */
function withFollowingAddresses(change: Change, planned: Values, spec: VmReply['spec']): Change {
  const following = (spec.nics ?? []).flatMap((card) => {
    const block = cardNamed(planned, card.name);
    const { filter } = change.nics?.[card.name] ?? card;
    const next = staticAddressOf(card, change.cloudInit?.ip);
    if (!block || keysIn(block).includes('addresses') || filter !== 'ip' || !next) return [];
    const former = staticAddressOf(card, spec.cloudInit?.ip) ?? '';
    const isDerived = (card.addresses ?? []).every((one) => isWithin([former], one));
    const isSame = card.addresses?.some((one) => isWithin([next], one)) === true;
    return isDerived && !isSame ? [[card.name, { addresses: [next] }] as const] : [];
  });
  return following.length === 0
    ? change
    : { ...change, nicSecurity: Object.fromEntries(following) };
}

async function requiredFilter({ client, run }: Context, vm: Values): Promise<FilterKind | null> {
  const { project } = vm;
  if (typeof project !== 'string' || project === '') return null;
  const pending = run.pending('holdfast_project', project);
  if (pending && (pending['filter'] || typeof pending['id'] !== 'string'))
    return (pending['filter'] as FilterKind | undefined) ?? null;
  return (await client.call('GET /v1/projects/:project', { project })).filter ?? null;
}

/** The plan cannot show a change of an attribute that the state lacks. */
export function warnOfUnshownChanges(
  { diagnostics }: Context,
  prior: Values,
  change: Change,
  { name: vm, spec }: VmReply,
): void {
  for (const card of spec.nics ?? []) {
    const subject = `${card.name} of VM ${vm}`;
    const [address] = change.nicSecurity?.[card.name]?.addresses ?? [];
    if (address !== undefined) {
      diagnostics.warn(
        `The filter of ${subject} follows its cloud-init address to ${address}`,
        'The filter changes at once, but a running guest gets the address only at its next start. To allow both addresses until then, list them in `addresses`.',
      );
    }
    const request = change.nics?.[card.name];
    const managed = keysIn(cardNamed(prior, card.name));
    const lines = (request ? replacedKeys(card, request) : [])
      .filter((key) => !managed.includes(key))
      .map((key) => `${key} = ${JSON.stringify(valueAt(card, key))}`);
    if (lines.length === 0) continue;
    diagnostics.warn(
      `This plan replaces settings of ${subject} that its state does not have`,
      `The card has now:\n\n${lines.join('\n')}`,
    );
  }
}

function replacedKeys(card: Card, request: NicRequestBody): string[] {
  const firewall = request.firewall && {
    groups: [],
    in: 'drop',
    out: 'allow',
    ...request.firewall,
  };
  const wanted: Values = { ...request, firewall };
  return keysIn(card).filter((key) => !isDeepStrictEqual(valueAt(card, key), wanted[key]));
}

/** Points a refusal of a card at its block. The cluster's hint is for the flags of the CLI. */
export function atCard(error: unknown, planned: Values): unknown {
  const details = error instanceof ApiError ? error.reply.details : undefined;
  if (details?.kind !== 'invalid-field') return error;
  const [key] = details.path;
  const cards = cardsOf(planned);
  const [card, other] = cards.filter((one) =>
    key === 'firewall' ? valueAt(one, key) !== undefined : one.name === key,
  );
  if (card === undefined || other !== undefined) return error;
  const path = [
    'nics',
    String(cards.indexOf(card)),
    ...(key === 'firewall' ? [key, 'groups'] : []),
  ];
  return new AttributeError(path, `${key}: ${details.problem}`);
}
