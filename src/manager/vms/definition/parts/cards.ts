// A VM's network cards, with its copies of their firewall groups.

import { type CardSecurity, securityOf } from '../../../../model/network/card-security.ts';
import { testBridge } from '../../../../model/network/private-networks.ts';
import { type Nic, networkOf } from '../../../../model/vm/nic.ts';
import { isCommandCheck, withoutCheckAddresses } from '../../../../model/vm/service-checks.ts';
import type { VmSpec } from '../../../../model/vm/vm.ts';
import type { NicRequestBody } from '../../../../schema/vm/devices.ts';
import { changedNics, type NicChanges, type NicRequest } from '../../../network/cards/nics.ts';
import { onBridge } from '../../../network/cards/private-cards.ts';
import type { CardSetting } from '../../../network/cards/security.ts';
import { cardSetting } from '../../../network/cards/setting.ts';
import {
  importedCopies,
  lostGroupNotes,
  withGroupCopies,
} from '../../../network/firewall/group-copies.ts';
import { refused } from '../../../refused.ts';
import { keeps, needs } from '../origins.ts';
import type { CopyStep, Part, Step } from '../part.ts';

export const cardsPart: Part = {
  async create(spec, { nics: addNics = [], cloudInit, firewallGroups }, step) {
    if (addNics.length === 0) return spec;
    await step.context.identities.owners.caughtUp(); // for the MAC addresses of other VMs
    const named = step.layout?.nics.map((name, index) => [name, addNics[index] ?? null] as const);
    const cards = named === undefined ? { addNics } : { nics: Object.fromEntries(named) };
    return withChangedCards(
      { ...spec, ...(firewallGroups && { firewallGroups }) },
      cards,
      cloudInit?.ip,
      step,
    );
  },
  change(spec, change, step) {
    if (!step.touches('nics', 'addNics', 'nicSecurity')) return spec;
    // The cloud-init address of a removed card stays, for the next card of that name.
    return withChangedCards(spec, change, { ...spec.cloudInit?.ip, ...change.cloudInit?.ip }, step);
  },
  check({ nics = [] }, { context }) {
    if (nics.some((nic) => 'vlans' in nic)) context.upgrade.require('trunks');
  },
  copy(spec, step) {
    const { origin } = step;
    const nics = spec.nics?.map((nic) => copiedCard(nic, step)) ?? [];
    const firewallGroups = importedCopies(spec);
    step.notes.push(...lostGroupNotes(spec, step.context.settings));
    // The host makes the other checks, and has no way into a private network.
    const isCutOff = origin === 'networkTest' || (nics.length === 0 && !keeps(origin, 'networks'));
    const checks = isCutOff ? spec.checks?.filter(isCommandCheck) : spec.checks;
    return {
      nics,
      ...(Object.keys(firewallGroups).length > 0 && { firewallGroups }),
      ...(checks && {
        checks: keeps(origin, 'staticAddresses') ? checks : withoutCheckAddresses(checks),
      }),
    };
  },
};

function withChangedCards(
  spec: VmSpec,
  changes: NicChanges,
  ip: CardSetting['ip'],
  { context, vm, origin }: Step,
): VmSpec {
  const { nics: current = [], ...rest } = spec;
  const isTest = origin === 'networkTest' || origin === 'importTest';
  const setting = {
    ...cardSetting(context, spec, ip, isTest),
    isLenient: !needs(origin, 'cardFilter'),
  };
  const owners = isTest ? new Map() : context.identities.owners.besides(vm);
  const nics = changedNics(vm, current, changes, owners, setting);
  return withGroupCopies<VmSpec>(nics.length === 0 ? rest : { ...spec, nics }, context.settings);
}

function copiedCard(whole: Nic, { origin, options, notes }: CopyStep): NicRequest {
  const { name, mac, ...nic } = whole;
  const { forwards, addresses, ...rest }: NicRequest = nic;
  let card: NicRequest = keeps(origin, 'networks')
    ? rest
    : {
        model: nic.model,
        ...(nic.guestName && { guestName: nic.guestName }),
        ...securityOf(rest as CardSecurity),
      };
  if (rest.bridge && options.bridge) card = onBridge(card, options.bridge);
  if (options.testNetwork !== undefined) {
    const { vlan: _, vlans: _tagged, ...untagged } = rest;
    card = onBridge(untagged, testBridge(options.testNetwork, networkOf(whole)));
  }
  if (keeps(origin, 'identity')) card = { ...card, mac };
  if (forwards && keeps(origin, 'forwards')) card = { ...card, forwards };
  else if (forwards) notes.push(`The ports that are forwarded to ${name} are not copied`);
  // Without a list, the filter would allow the card's static address.
  if (card.filter === 'ip' && keeps(origin, 'staticAddresses')) card = { ...card, addresses: [] };
  if (keeps(origin, 'filterAddresses')) return { ...card, ...(addresses && { addresses }) };
  if (addresses)
    notes.push(`The filter of ${name} does not allow the source's ${addresses.join(', ')}`);
  return withoutExemptions(name, card, notes);
}

export function withoutExemptions(
  name: string,
  card: NicRequestBody,
  notes: string[],
): NicRequestBody {
  const { allow, floating, ...rest } = card;
  if ((allow ?? floating) !== undefined)
    notes.push(`Its ${name} has no exemptions from its filter (\`allow\` and \`floating\`)`);
  return rest;
}

/** `names` are those of the cards. `wanted` is by name or by label. */
export function withAddresses(
  cards: readonly NicRequestBody[] = [],
  names: readonly string[],
  wanted: Readonly<Record<string, readonly string[]>> = {},
): NicRequestBody[] {
  const result = [...cards];
  for (const [key, addresses] of Object.entries(wanted)) {
    const labelled = cards.findIndex(({ label }) => label === key);
    const index = labelled < 0 ? names.indexOf(key) : labelled;
    if (index < 0) throw refused('addresses', `the VM has no network card ${key}`);
    result[index] = { ...cards[index], addresses };
  }
  return result;
}
