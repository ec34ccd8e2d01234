// Between the texts of a VM's form and the API. A change keeps whatever the form does not show.

import { isPrivateBridge } from '../../../../src/model/network/private-networks.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import type { VmChangeBody } from '../../../../src/schema/vm/vm-change.ts';
import type { VmRequestBody } from '../../../../src/schema/vm/vm-request.ts';
import { given, itemsOf } from '../../given.ts';
import {
  type Demands,
  type SecurityForm,
  securityFormOf,
  securityRequest,
} from '../firewall/card/security-values.ts';

type Spec = VmReply['spec'];
type Nic = NonNullable<Spec['nics']>[number];
type RuleSpec = Pick<Spec, 'after' | 'separate' | 'separateBy' | 'together' | 'affinity'>;

const listOf = (text: string) =>
  text
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '');

/** `20, 100` in GiB, as bytes. */
export function sizesOf(text: string): number[] {
  return listOf(text).map((item) => {
    if (!(Number(item) > 0)) throw new Error(`"${item}" is not a disk size in GiB.`);
    return Number(item) * 2 ** 30;
  });
}

/** No bridge can have this name. */
export const userNetwork = '(user)';

export interface Card {
  /** A bridge, `userNetwork`, or empty for no card. */
  readonly network: string;
  readonly vlan: string;
  /** The tagged VLANs of a trunk, such as `10, 20-29`. */
  readonly vlans?: string;
  /** Of a new card. Absent: untouched. */
  readonly security?: SecurityForm;
}

const cardOf = ({ bridge, vlan, vlans = [] }: Nic): Card => ({
  network: bridge ?? userNetwork,
  vlan: `${vlan ?? ''}`,
  vlans: vlans.join(', '),
});
export const cardsOf = (nics: readonly Nic[]): Card[] => nics.map(cardOf);

function attachment({ network, vlan, vlans = '' }: Card) {
  if (network === userNetwork) return { user: true };
  if (isPrivateBridge(network)) return { bridge: network };
  return {
    bridge: network,
    ...(vlan === '' ? {} : { vlan: Number(vlan) }),
    ...given({ vlans: itemsOf(vlans) }),
  };
}

export function cardRequest(card: Card, demands: Demands) {
  if (card.network === userNetwork) return attachment(card);
  return { ...attachment(card), ...securityRequest(card.security ?? securityFormOf({}), demands) };
}

/** The static address is that of the first card. */
export function demandsOf(cards: readonly Card[], at: number, demands: Demands): Demands {
  const isFirst = cards.findIndex(({ network }) => network !== '') === at;
  return isFirst ? demands : { required: demands.required };
}

export function cardRequests(
  cards: readonly Card[],
  demands: Demands,
): Pick<VmRequestBody, 'nics'> {
  const nics = cards.flatMap((card, at) =>
    card.network === '' ? [] : cardRequest(card, demandsOf(cards, at, demands)),
  );
  return given({ nics });
}

/** The first of `cards` are those of `present`, in their order. */
export function cardChanges(
  present: readonly Nic[],
  cards: readonly Card[],
  demands: Demands = {},
): VmChangeBody {
  const changed = present.flatMap((nic, at) => {
    const old = cardOf(nic);
    const card = cards[at] ?? old;
    const hasSameVlans = card.vlan === old.vlan && (card.vlans ?? '') === old.vlans;
    if (card.network === old.network && hasSameVlans) return [];
    if (card.network === userNetwork && old.network === userNetwork) return [];
    const moved = {
      ...(nic.vlan !== undefined && { vlan: null }),
      ...(nic.vlans && { vlans: null }),
      ...attachment(card),
    };
    return [[nic.name, card.network === '' ? null : moved] as const];
  });
  const { nics: addNics } = cardRequests(cards.slice(present.length), demands);
  return {
    ...(changed.length === 0 ? {} : { nics: Object.fromEntries(changed) }),
    ...given({ addNics }),
  };
}

export const noCloudInit = { sshKey: '', address: '', gateway: '', dns: '', unattend: '' };
export type CloudInitForm = Readonly<typeof noCloudInit>;

export function cloudInitRequest(form: CloudInitForm): Pick<VmRequestBody, 'cloudInit'> {
  const [sshKey, address, gateway] = [form.sshKey.trim(), form.address.trim(), form.gateway.trim()];
  const { unattend } = form;
  if (sshKey === '' && address === '' && !unattend) return {};
  const nic0 = { address, ...given({ gateway, dns: listOf(form.dns) }) };
  return {
    cloudInit: {
      ...(sshKey === '' ? {} : { sshKeys: [sshKey] }),
      ...(address === '' ? {} : { ip: { nic0 } }),
      ...given({ unattend }),
    },
  };
}

export interface Rules {
  readonly after: string;
  readonly separate: string;
  readonly bySite: boolean;
  readonly together: string;
  readonly hosts: string;
  readonly sites: string;
  readonly hostsRequired: boolean;
}

export function rulesOf(spec: RuleSpec): Rules {
  const { after = [], separate = [], separateBy, together = '', affinity } = spec;
  return {
    after: after.join(', '),
    separate: [separate].flat().join(', '),
    bySite: separateBy === 'site',
    together,
    hosts: affinity?.hosts.join(', ') ?? '',
    sites: affinity?.sites?.join(', ') ?? '',
    hostsRequired: affinity?.required === true,
  };
}

export function ruleRequests(rules: Rules): RuleSpec {
  const { after, separate, together } = rules;
  const [hosts, sites] = [listOf(rules.hosts), listOf(rules.sites)];
  const affinity = { hosts, ...(sites.length > 0 && { sites }), required: rules.hostsRequired };
  return {
    ...given({ after: listOf(after), separate: listOf(separate), together: together.trim() }),
    ...(rules.bySite && listOf(separate).length > 0 && { separateBy: 'site' as const }),
    ...(hosts.length + sites.length === 0 ? {} : { affinity }),
  };
}

export function ruleChanges(spec: RuleSpec, rules: Rules): VmChangeBody {
  const old = rulesOf(spec);
  const { after = null, separate = null, together = null, affinity: wanted } = ruleRequests(rules);
  const { separateBy = null } = ruleRequests(rules);
  const isSame = (['hosts', 'sites', 'hostsRequired'] as const).every(
    (it) => rules[it] === old[it],
  );
  const affinity = wanted ? { ...(spec.affinity?.sites && { sites: [] }), ...wanted } : null;
  return {
    ...(rules.after === old.after ? {} : { after }),
    ...(rules.separate === old.separate ? {} : { separate }),
    ...(rules.bySite === old.bySite ? {} : { separateBy }),
    ...(rules.together === old.together ? {} : { together }),
    ...(isSame ? {} : { affinity }),
  };
}
