// Turns what a request says about a card's address filter and firewall into their stored form, or refuses it.

import { parseRange, rangesOverlap, rangeText } from '../../../model/network/address-range.ts';
import { staticAddressOf } from '../../../model/network/blocked-cards.ts';
import {
  type CardSecurity,
  exemptions,
  type FilterKind,
  meetsFilter,
} from '../../../model/network/card-security.ts';
import { ipVersion } from '../../../model/network/ip.ts';
import type { IpConfig } from '../../../model/vm/cloud-init.ts';
import { plainMac } from '../../../model/vm/device-labels/cards.ts';
import { type BridgeNic, networkOf } from '../../../model/vm/nic.ts';
import type { CardSecurityChangeBody } from '../../../schema/vm/card-security.ts';
import type { NicRequestBody } from '../../../schema/vm/devices.ts';
import { refused } from '../../refused.ts';

export type SecurityRequest = Pick<NicRequestBody, keyof CardSecurity>;

/** What a card's security depends on, apart from the request. */
export interface CardSetting {
  /** The filter that the VM's project requires. */
  readonly required?: FilterKind | null | undefined;
  /** The VM's cloud-init addresses, by the label or the name of the card. */
  readonly ip?: Readonly<Record<string, IpConfig | null>> | undefined;
  /** For a copy of a VM: the card gets the required filter whatever its source had, and may be left without an address. */
  readonly isLenient?: boolean;
  /** Throws for an unknown group. Absent: the names stay. */
  readonly groupIds?: (names: readonly string[]) => readonly string[];
  /** Gives a request that names a private network its bridge. */
  readonly withBridge?: (request: NicRequestBody) => NicRequestBody;
}

/** Multicast and broadcast addresses are never a source. */
const neverSources = ['224.0.0.0/4', '255.255.255.255', 'ff00::/8', '0.0.0.0', '::'].flatMap(
  (one) => parseRange(one) ?? [],
);

/** `former`: the card that had this name before. */
export function securityFor(
  card: BridgeNic,
  request: SecurityRequest,
  former: BridgeNic | undefined,
  setting: CardSetting,
): CardSecurity {
  const { name } = card;
  const { required, isLenient = false } = setting;
  const asked = isLenient && !meetsFilter(request.filter, required) ? undefined : request.filter;
  const filter = asked ?? defaultFilter(card, former, required);
  // A copy may get both. Its tagged frames are then dropped, and a note says so.
  if (card.vlans && (filter ?? request.firewall) && !isLenient) throw filteredTrunk(name, required);
  const floating = distinct((request.floating ?? []).map((one) => floatingText(name, one)));
  const allow = exemptions.filter((one) => request.allow?.includes(one));
  if (filter === undefined && floating.length + allow.length > 0)
    throw refused(name, '`allow` and `floating` are exemptions from a filter, and it has none');
  if (filter !== 'ip' && (request.addresses?.length || !floating.every(isMacAddress)))
    throw refused(name, 'only a card with `filter=ip` has IP addresses');
  const given = request.addresses ?? staticAddressOf(card, setting.ip);
  const addresses =
    filter === 'ip' ? distinct([given ?? []].flat().map((it) => ipText(name, it))) : [];
  const mayHaveNone = isLenient || (former?.filter === 'ip' && former.addresses === undefined);
  if (filter === 'ip' && given === undefined && !mayHaveNone && floating.every(isMacAddress))
    throw withoutAddress(name, request.filter === undefined);
  const { groups = [], in: inbound = 'drop', out = 'allow' } = request.firewall ?? {};
  return {
    ...(filter && { filter }),
    ...(addresses.length > 0 && { addresses }),
    ...(floating.length > 0 && { floating }),
    ...(allow.length > 0 && { allow }),
    ...(request.firewall && {
      firewall: { groups: distinct(setting.groupIds?.(groups) ?? groups), in: inbound, out },
    }),
  };
}

/** The request for a card that differs from this one only by the change. Its firewall groups are given by name. */
export function changedSecurity(
  card: CardSecurity,
  change: CardSecurityChangeBody,
): SecurityRequest {
  const filter = change.filter === undefined ? card.filter : change.filter;
  const floating = card.floating?.filter((one) => filter === 'ip' || isMacAddress(one));
  const firewall = change.firewall === null ? null : (change.firewall ?? card.firewall);
  const request = {
    ...(filter && { floating, allow: card.allow }),
    ...(filter === 'ip' && { addresses: card.addresses }),
    ...change,
    filter,
    firewall: firewall && { ...card.firewall, ...firewall },
  };
  return Object.fromEntries(Object.entries(request).filter(([, value]) => value != null));
}

const isMacAddress = (text: string): boolean => /^[0-9a-f]{2}(:[0-9a-f]{2}){5}$/.test(text);

export function checkedMac(name: string, given: string, path = [name]): string {
  const refusal = (text: string) => refused(name, text, undefined, path);
  const mac = plainMac(given);
  if (!isMacAddress(mac)) {
    throw refusal(`expected a MAC address such as 52:54:00:12:34:56, found "${given}"`);
  }
  const isMulticast = Number.parseInt(mac.slice(0, 2), 16) % 2 === 1;
  if (isMulticast)
    throw refusal(`${mac} is not a unicast MAC address: the first byte must be even`);
  if (mac === '00:00:00:00:00:00') throw refusal('a MAC address cannot be all zeros');
  return mac;
}

/** The stored spelling of an IP address or a range. */
export function checkedRange(key: string, text: string): string {
  const range = parseRange(text);
  if (range !== null) return rangeText(range);
  const [, address = '', length] = /^([^/]+)\/(\d+)$/.exec(text) ?? [];
  const version = ipVersion(address);
  if (version === null || Number(length) > (version === 4 ? 32 : 128)) {
    const examples = '192.0.2.50, 192.0.2.64/28 or 2001:db8::50';
    throw refused(
      key,
      `expected an IP address or a range in CIDR notation, such as ${examples}, found "${text}"`,
    );
  }
  const hint = `Write ${address} for this one address. A range begins with its first address.`;
  throw refused(key, `${text} could mean one address or its whole subnet`, hint);
}

export function ipText(name: string, given: string): string {
  const text = checkedRange(name, given);
  const range = parseRange(text);
  const isUseless = neverSources.some(
    (one) => range && rangesOverlap(one, range) && one.prefixLength <= range.prefixLength,
  );
  if (isUseless) throw refused(name, `${text} is not a unicast address`);
  return text;
}

export function floatingText(name: string, text: string): string {
  return isMacAddress(plainMac(text)) ? checkedMac(name, text) : ipText(name, text);
}

/** A card that had less than its project has come to require stays as it is, while it is on the same network. */
function defaultFilter(
  card: BridgeNic,
  former: BridgeNic | undefined,
  required: CardSetting['required'],
): FilterKind | undefined {
  const isKept = former !== undefined && networkOf(former) === networkOf(card);
  return isKept && !meetsFilter(former.filter, required) ? former.filter : (required ?? undefined);
}

/** The rules cannot tell one VLAN from another, so they drop all tagged frames. */
function filteredTrunk(name: string, required: CardSetting['required']): Error {
  const problem = required
    ? `the VM's project requires \`filter=${required}\`, which a trunk cannot have`
    : 'a trunk can have neither an address filter nor a firewall';
  return refused(name, problem, 'Give the VM a card for each VLAN instead.');
}

function withoutAddress(name: string, isRequired: boolean): Error {
  const why = isRequired ? "the VM's project requires `filter=ip`, and" : 'with `filter=ip`,';
  return refused(
    name,
    `${why} a card without an address can send nothing`,
    'Name its address with `ip=ADDRESS` (`addresses` in a VM file), or give it a static cloud-init address. For a template, write `ip=none`.',
  );
}

const distinct = (values: readonly string[]): string[] => [...new Set(values)];
