// Builds the network cards of a VM's definition from a request, and checks them against the other VMs.

import type { VmId } from '../../../model/ids.ts';
import { definedOf } from '../../../model/json.ts';
import {
  type CardSecurity,
  securityOf,
  withoutSecurity,
} from '../../../model/network/card-security.ts';
import { vlanBounds, vlanLimits } from '../../../model/network/vlan-ranges.ts';
import { crc32 } from '../../../model/primitives/crc32.ts';
import { assertDistinctLabels } from '../../../model/vm/device-labels/labels.ts';
import { guestNameProblem } from '../../../model/vm/guest-names.ts';
import { isBridged, maxNics, type Nic, nicNames, type PortForward } from '../../../model/vm/nic.ts';
import type { CardSecurityChangeBody } from '../../../schema/vm/card-security.ts';
import type { NicRequestBody } from '../../../schema/vm/devices.ts';
import type { VmChangeBody } from '../../../schema/vm/vm-change.ts';
import { refused } from '../../refused.ts';
import { IdentityInUse, type Owner, type Owners } from '../../services/identity/identity.ts';
import {
  type CardSetting,
  changedSecurity,
  checkedMac,
  type SecurityRequest,
  securityFor,
} from './security.ts';

export type NicRequest = NicRequestBody;

/** A card that is replaced keeps its MAC address, label and guest name unless others are given. New cards get the first free names. */
export interface NicChanges extends Pick<VmChangeBody, 'addNics' | 'nicSecurity'> {
  readonly nics?: Readonly<Record<string, NicRequest | null>>;
}

/** Returns the VM's cards after the changes, ordered by name. */
export function changedNics(
  vm: VmId,
  current: readonly Nic[],
  { nics = {}, addNics = [], nicSecurity = {} }: NicChanges,
  owners: Owners,
  setting: CardSetting = {},
): Nic[] {
  const cards = new Map(current.map((nic) => [nic.name, nic]));
  const wanted = new Map<string, NicRequest>();
  for (const [name, request] of Object.entries(nics)) {
    if (!nicNames.includes(name)) throw refused('nics', `expected nic0 to nic7, found "${name}"`);
    if (request !== null) wanted.set(name, request);
    else if (!cards.delete(name)) throw refused(name, 'the VM has no such network card');
  }
  for (const request of addNics) {
    const name = nicNames.find((one) => !cards.has(one) && !wanted.has(one));
    if (name === undefined) throw refused('nics', `a VM has at most ${maxNics} network cards`);
    wanted.set(name, request);
  }
  for (const [name, given] of wanted) {
    const request = setting.withBridge?.(given) ?? given;
    const isTaken = (mac: string): boolean =>
      owners.get(mac) !== undefined || [...cards.values()].some((card) => card.mac === mac);
    const mac = request.mac ?? cards.get(name)?.mac ?? derivedMac(vm, name, isTaken);
    const label = request.label ?? cards.get(name)?.label;
    const guestName = request.guestName ?? cards.get(name)?.guestName;
    const card = {
      ...toNic(name, checkedMac(name, mac, [name, 'mac']), request),
      ...(label && { label }),
      ...(guestName && { guestName }),
    };
    cards.set(name, secured(card, request, cards.get(name), setting));
  }
  for (const [name, change] of Object.entries(nicSecurity)) {
    const card = cards.get(name);
    if (card === undefined) throw refused(name, 'the VM has no such network card');
    cards.set(name, withChangedSecurity(card, change, setting));
  }
  const result = nicNames.flatMap((name) => cards.get(name) ?? []);
  assertDistinctLabels('nics', result);
  // The later card is blamed, so those of the request come last.
  assertGuestNames(
    result.toSorted((a, b) => Number(wanted.has(a.name)) - Number(wanted.has(b.name))),
  );
  const isKept = (name: string) => current.some(({ mac }) => mac === cards.get(name)?.mac);
  assertDistinct(result, (name) => (isKept(name) ? new Map() : owners));
  return result;
}

function assertGuestNames(nics: readonly Nic[]): void {
  const earlier: string[] = [];
  for (const { name, guestName } of nics) {
    if (guestName === undefined) continue;
    const problem = guestNameProblem(guestName, earlier);
    if (problem !== null) throw refused(name, `it cannot be named ${guestName}: ${problem}`);
    earlier.push(guestName);
  }
}

function secured(
  card: Nic,
  request: SecurityRequest,
  former: Nic | undefined,
  setting: CardSetting,
): Nic {
  if (isBridged(card)) {
    const before = former && isBridged(former) ? former : undefined;
    return { ...withoutSecurity(card), ...securityFor(card, request, before, setting) };
  }
  if (Object.keys(securityOf(request as CardSecurity)).length === 0) return card;
  const hint = former && 'To remove them, add `filter=none,firewall=none`.';
  throw refused(card.name, 'only a card on a bridge has an address filter or a firewall', hint);
}

/** The groups that stay are ids already. A project's filter is no default here: removing it is refused instead. */
function withChangedSecurity(
  card: Nic,
  change: CardSecurityChangeBody,
  { ip, groupIds }: CardSetting,
): Nic {
  const request = changedSecurity(isBridged(card) ? card : {}, change);
  const hasNames = change.firewall?.groups !== undefined;
  return secured(card, request, card, { ip, ...(hasNames && groupIds && { groupIds }) });
}

function toNic(name: string, mac: string, request: NicRequest): Nic {
  const { bridge, user = false, vlan, model = 'virtio', mtu, forwards = [], restrict } = request;
  if ((bridge === undefined) !== user) throw refused(name, 'expected either a bridge or `user`');
  const common = { name, mac, model, ...(mtu === undefined ? {} : { mtu }) };
  const { queues, privateNetwork } = request;
  const vlans = request.vlans?.map((range) => checkedVlans(name, String(range)));
  if (queues !== undefined && (user || model !== 'virtio')) {
    throw refused(name, 'only a virtio card on a bridge has `queues`');
  }
  if (bridge !== undefined) {
    if (forwards.length > 0 || restrict !== undefined) {
      throw refused(name, 'only user networking has forwards and `restrict`');
    }
    return {
      ...common,
      bridge,
      ...definedOf({ privateNetwork, vlan, vlans, queues }),
    };
  }
  if ((vlan ?? vlans) !== undefined) throw refused(name, 'only a card on a bridge has a VLAN');
  const complete = forwards.map(
    ({ protocol = 'tcp', hostAddress = '127.0.0.1', hostPort, guestPort }): PortForward => ({
      protocol,
      hostAddress,
      hostPort,
      guestPort,
    }),
  );
  return {
    ...common,
    user: true,
    ...(complete.length === 0 ? {} : { forwards: complete }),
    ...(restrict === true ? { restrict } : {}),
  };
}

function checkedVlans(name: string, range: string): string {
  if (vlanBounds(range) !== null) return range;
  const expected = `a VLAN from ${vlanLimits.first} to ${vlanLimits.last}, or an ascending range of them`;
  throw refused(
    name,
    `expected ${expected}, found ${range}`,
    'For the untagged network, add `vlan=1`.',
  );
}

export const isGeneratedMac = (mac: string): boolean => mac.startsWith('52:48:');

/** A locally administered address. It is derived, because a cluster without a quorum cannot allocate numbers. */
function derivedMac(vm: VmId, name: string, isTaken: (mac: string) => boolean): string {
  for (let attempt = 0; ; attempt += 1) {
    const hash = crc32(new TextEncoder().encode(`${vm}/${name}/${attempt}`)) >>> 0;
    const mac = `5248${hash.toString(16).padStart(8, '0')}`.replace(/(..)(?!$)/g, '$1:');
    if (!isTaken(mac)) return mac;
  }
}

function assertDistinct(nics: readonly Nic[], ownersFor: (name: string) => Owners): void {
  const own = new Map<string, Owner>();
  const ports = new Set<string>();
  for (const nic of nics) {
    const owner = own.get(nic.mac) ?? ownersFor(nic.name).get(nic.mac);
    if (owner !== undefined) throw new IdentityInUse(nic.mac, owner);
    own.set(nic.mac, { text: `${nic.name} of this VM`, subjects: [] });
    for (const { protocol, hostAddress, hostPort } of ('user' in nic ? nic.forwards : []) ?? []) {
      const port = `${protocol} port ${hostAddress}:${hostPort}`;
      if (ports.has(port)) throw refused(nic.name, `${port} is forwarded twice`);
      ports.add(port);
    }
  }
}
