// The values of `--nic`, `--ip` and `--boot-order`.

import { InvalidArgumentError } from '@commander-js/extra-typings';
import { withoutNulls } from '../../model/json.ts';
import { exemptions, filterKinds } from '../../model/network/card-security.ts';
import { verdicts } from '../../model/network/firewall.ts';
import { vlanBounds } from '../../model/network/vlan-ranges.ts';
import type { IpConfig } from '../../model/vm/cloud-init.ts';
import { maxNicQueues, nicModels } from '../../model/vm/nic.ts';
import { bootDevices } from '../../model/vm/settings/basics.ts';
import { type BootDevice } from '../../model/vm/vm.ts';
import type { CardSecurityChangeBody } from '../../schema/vm/card-security.ts';
import type { NicChangeBody, NicRequestBody } from '../../schema/vm/devices.ts';
import type { VmChangeBody } from '../../schema/vm/vm-change.ts';
import { wholeNumber } from '../shell/arguments.ts';
import { defined, oneOf, Settings } from '../shell/settings.ts';
import { yesOrNo } from '../values/quantity-arguments.ts';
import { labelArgument } from './disk-options.ts';

export type IpChange = NonNullable<NonNullable<VmChangeBody['cloudInit']>['ip']>[string];

const port = wholeNumber(1, 65_535);
const securityKeys = ['filter', 'in', 'out'];
const securityLists = ['ip', 'floating', 'allow', 'firewall'];

export function nicArgument(text: string): NicRequestBody {
  const hasNetwork = text.split(',').some((part) => /^(user$|bridge=|private=)/.test(part.trim()));
  if (hasNetwork) return withoutNulls<unknown>(nicChangeArgument(text));
  throw new InvalidArgumentError(
    'Expected bridge=NAME, private=NETWORK or user, such as bridge=br0.',
  );
}

/** `none` removes a key. */
export function nicChangeArgument(text: string): NicChangeBody {
  // A part that begins with a digit continues the list of `vlans`.
  const parts = text.split(/(?<!(?:^|,)\s*vlans=[\d\s,-]+),|,(?!\s*\d)/);
  const isUser = parts.includes('user');
  const isBridged = !isUser && parts.some((part) => /^(bridge|private)=/.test(part.trim()));
  const isRemoval = (part: string): boolean => /^(filter|firewall)=none$/.test(part.trim());
  const keys = {
    common: ['label', 'mac', 'model', 'mtu', 'guest-name'],
    bridge: isUser ? [] : ['bridge', 'private', 'vlan', 'vlans', 'queues', ...securityKeys],
    user: isBridged ? [] : ['restrict'],
  };
  const settings = new Settings(
    parts.filter((part) => part !== 'user' && !(isUser && isRemoval(part))),
    [...keys.bridge, ...keys.user, ...keys.common],
    [...(isUser ? [] : securityLists), ...(isBridged ? [] : ['forward'])],
  );
  const security = isUser
    ? new Settings(parts.filter(isRemoval), securityKeys, securityLists)
    : settings;
  const forwards = listOf(settings, 'forward')?.map(forward);
  return {
    ...(isUser ? { user: true } : settings.field('bridge', String, 'bridge')),
    ...settings.field('private', String, 'privateNetwork'),
    ...settings.field('vlan', orNone(wholeNumber(1, 4094)), 'vlan'),
    ...settings.field('vlans', orNone(vlanList), 'vlans'),
    ...settings.field('label', orNone(labelArgument), 'label'),
    ...settings.field('mac', String, 'mac'),
    ...settings.field('model', oneOf(nicModels), 'model'),
    ...settings.field('mtu', orNone(wholeNumber(576, 65_520)), 'mtu'),
    ...settings.field('guest-name', (name) => (name === 'none' ? '' : name), 'guestName'),
    ...settings.field('queues', orNone(wholeNumber(1, maxNicQueues)), 'queues'),
    ...settings.field('restrict', yesOrNo, 'restrict'),
    ...(forwards && { forwards }),
    ...cardSecurity(security),
  };
}

function vlanList(text: string): string[] {
  const ranges = text.split(',').map((range) => range.trim());
  if (ranges.every((range) => vlanBounds(range) !== null)) return ranges;
  throw new InvalidArgumentError(
    'Expected VLANs from 2 to 4094, such as 10,20-29. For the untagged network, add vlan=1.',
  );
}

function orNone<Value>(parse: (text: string) => Value): (text: string) => Value | null {
  return (text) => (text === 'none' ? null : parse(text));
}

/** Undefined if the key is absent, and empty for `none`. */
function listOf(settings: Settings, key: string): string[] | undefined {
  const all = settings.all(key);
  if (!all.includes('none')) return all.length === 0 ? undefined : all;
  if (all.length === 1) return [];
  throw new InvalidArgumentError(`${key}=none excludes other values of ${key}.`);
}

/** The value of `--set-nic`: `[nicN,]` and then the keys of the address filter and the firewall. */
export function nicSecurityArgument(text: string): readonly [string, CardSecurityChangeBody] {
  const [name, rest] = splitCardName(text);
  return [name, cardSecurity(new Settings(rest.split(','), securityKeys, securityLists))];
}

/** The value of `--filter-ip`, `[nicN,]ADDRESS[,ADDRESS...]`, added to the earlier ones. */
export function filterIpArgument(
  text: string,
  earlier: Readonly<Record<string, string[]>> | undefined,
): Record<string, string[]> {
  const [name, rest] = splitCardName(text);
  return { ...earlier, [name]: [...(earlier?.[name] ?? []), ...rest.split(',')] };
}

/** For a value that may begin with `nicN,`. */
export function splitCardName(text: string): readonly [name: string, rest: string] {
  const [, name = 'nic0', rest = ''] = /^(?:(nic\d+),)?(.*)$/s.exec(text) ?? [];
  return [name, rest];
}

/** `none` removes the filter or the firewall, and empties a list. The host checks the addresses. */
function cardSecurity(settings: Settings): CardSecurityChangeBody {
  const [addresses, floating, allow, groups] = securityLists.map((key) => listOf(settings, key));
  const { filter } = settings.field('filter', oneOf([...filterKinds, 'none']), 'filter');
  const firewall = {
    ...(groups && { groups }),
    ...settings.field('in', oneOf(verdicts), 'in'),
    ...settings.field('out', oneOf(verdicts), 'out'),
  };
  const isRemoved = groups?.length === 0;
  if (isRemoved && (firewall.in ?? firewall.out) !== undefined) {
    throw new InvalidArgumentError(
      'firewall=none means no firewall, so it excludes in= and out=. These alone give a firewall without groups, and `holdfast firewall detach` takes a group off.',
    );
  }
  return defined({
    filter: filter === 'none' ? null : filter,
    addresses,
    floating,
    allow: allow && [...new Set(allow.map(oneOf(exemptions)))],
    firewall: isRemoved ? null : Object.keys(firewall).length > 0 ? firewall : undefined,
  });
}

function forward(text: string): NonNullable<NicRequestBody['forwards']>[number] {
  const match = /^(?:(tcp|udp):)?(?:(\d+\.\d+\.\d+\.\d+):)?(\d+):(\d+)$/.exec(text);
  if (match === null) {
    const syntax = '[udp:][ADDRESS:]HOSTPORT:GUESTPORT, such as 2222:22';
    throw new InvalidArgumentError(`forward=${text}: expected ${syntax}.`);
  }
  const [, protocol, hostAddress, hostPort = '', guestPort = ''] = match;
  return {
    ...(protocol === 'udp' ? { protocol } : {}),
    ...(hostAddress === undefined ? {} : { hostAddress }),
    hostPort: port(hostPort),
    guestPort: port(guestPort),
  };
}

/** `dhcp`, or `ADDRESS/PREFIX[,gateway=..][,dns=..]`. The host checks the addresses. */
export function ipArgument(text: string): IpConfig {
  if (text === 'dhcp') return text;
  const [first = '', ...rest] = text.split(',');
  const address = staticAddress(first);
  const settings = new Settings(rest, ['gateway'], ['dns']);
  const dns = settings.all('dns');
  return {
    address,
    ...settings.field('gateway', String, 'gateway'),
    ...(dns.length > 0 ? { dns } : {}),
  };
}

function staticAddress(text: string): string {
  if (/^[0-9a-f.:]+\/\d+$/i.test(text)) return text;
  throw new InvalidArgumentError('Expected dhcp, or ADDRESS/PREFIX such as 192.0.2.50/24.');
}

/** As `ipArgument`, but the address is optional, and `none` removes the gateway or the name servers. */
export function ipChangeArgument(text: string): IpChange {
  if (text === 'dhcp') return text;
  const [first = '', ...rest] = text.split(',');
  const hasAddress = !first.includes('=');
  const settings = new Settings(hasAddress ? rest : [first, ...rest], ['gateway'], ['dns']);
  return {
    ...(hasAddress && { address: staticAddress(first) }),
    ...settings.field('gateway', orNone(String), 'gateway'),
    ...defined({ dns: listOf(settings, 'dns') }),
  };
}

export function bootOrderArgument(text: string): BootDevice[] {
  return text.split(',').map((word) => {
    const device = bootDevices.find((one) => one === word.trim());
    if (device !== undefined) return device;
    throw new InvalidArgumentError(
      'Expected disk, cdrom, cdrom2, net, or a name such as disk1 or nic0.',
    );
  });
}

/** The value of `--boot`, where people tend to put an installer. */
export function bootArgument(text: string): string {
  if (!/\.iso$/i.test(text)) return text;
  throw new InvalidArgumentError('That is an ISO image: attach it with `vm create --cdrom FILE`.');
}

/** Makes an option repeatable. */
export function each<Value>(
  parse: (text: string) => Value,
): (text: string, earlier: readonly Value[] | undefined) => Value[] {
  return (text, earlier = []) => [...earlier, parse(text)];
}
