// Schemas for the networks of the hosts: the network file, what each host has, and the plan and progress of a change.

import { Type } from 'typebox';
import {
  bondDefaults,
  bondModes,
  lacpRates,
  linkCheckMs,
  maxBondDelayMs,
} from '../../model/network/bond-settings.ts';
import { changeStates, changeSteps } from '../../model/network/host-change.ts';
import { interfaceNamePattern, interfaceTypes } from '../../model/network/host-layout.ts';
import { networkManagers } from '../../model/network/host-report.ts';
import {
  between,
  boolean,
  closed,
  field,
  flag,
  HostName,
  type Infer,
  integer,
  integerOrNull,
  nullable,
  numberOrNull,
  objectOrNull,
  objects,
  optional,
  text,
  textOrNull,
  texts,
  textUpTo,
} from '../common.ts';
import { VlanId, VlanRange } from '../vlan-range.ts';

const maxInterfaces = 64;
const maxHosts = 256;
const listOf = <Item extends Parameters<typeof Type.Array>[0]>(
  item: Item,
  maxItems: number,
  what: string,
) => Type.Array(item, { maxItems, description: `a list of ${what}` });
const oneOf = <const Word extends string>(words: readonly Word[]) =>
  Type.Enum([...words], { description: words.join(', ') });

const InterfaceName = Type.String({
  pattern: interfaceNamePattern,
  description:
    'the name of an interface: at most 15 letters, digits, dots, hyphens and underscores',
});
const Ip = textUpTo(45, 'an IP address');
const Vlans = listOf(VlanRange, 512, 'VLANs');

export const InterfaceEntrySchema = closed({
  type: optional(
    oneOf([...interfaceTypes, 'none']),
    'What it is. `none` leaves a common interface out on one host.',
    '`port`',
  ),
  mac: optional(
    Type.String({
      pattern: '^[0-9A-Fa-f]{2}([:-][0-9A-Fa-f]{2}){5}$',
      description: 'a MAC address',
    }),
    'Of a port: its permanent address. The name in the file is then only a label.',
    'that of the port of this name',
  ),
  ports: optional(listOf(InterfaceName, 16, 'ports'), 'Of a bond: its ports.'),
  mode: optional(oneOf(bondModes), 'Of a bond: `802.3ad` is LACP.', '`active-backup`'),
  primary: optional(
    InterfaceName,
    'Of an `active-backup` bond: the port that it uses whenever that has a link.',
    'none: it stays on a port that works',
  ),
  upDelayMs: optional(
    between(0, maxBondDelayMs.upDelayMs),
    `Of a bond: how long a link must be up before its port is used, in milliseconds, in steps of ${linkCheckMs}.`,
    `\`${bondDefaults.upDelayMs}\``,
  ),
  downDelayMs: optional(
    between(0, maxBondDelayMs.downDelayMs),
    `Of a bond: how long a link must be down before its port is left, in milliseconds, in steps of ${linkCheckMs}.`,
    `\`${bondDefaults.downDelayMs}\``,
  ),
  lacpRate: optional(
    oneOf(lacpRates),
    'Of an `802.3ad` bond: whether the switch is to send an LACP packet every second, or every 30 s.',
    `\`${bondDefaults.lacpRate}\``,
  ),
  uplink: optional(
    InterfaceName,
    'Of a bridge: the port, bond or VLAN interface that connects it.',
    'none',
  ),
  vlans: optional(
    Vlans,
    'Of a bridge: the VLANs of guests, such as `[20, 100-199]`. Even `[]` turns VLAN filtering on.',
    'no filtering',
  ),
  on: optional(InterfaceName, 'Of a VLAN interface: the port, bond or bridge that it is on.'),
  id: optional(VlanId, 'Of a VLAN interface: its VLAN.'),
  mtu: optional(
    between(1280, 65535),
    'The largest packet, in bytes.',
    'that of what it carries, or 1500',
  ),
  addresses: optional(
    listOf(
      textUpTo(49, 'an address with its prefix length, such as 192.0.2.11/24'),
      16,
      'addresses',
    ),
    'Fixed IPv4 and IPv6 addresses, each with its prefix length.',
  ),
  dhcp: flag('Take an IPv4 address, a gateway and name servers from DHCP.'),
  gateways: optional(listOf(Ip, 2, 'IP addresses'), 'The default gateway, for each IP version.'),
  routes: optional(
    listOf(
      closed({
        to: field(textUpTo(49, 'a subnet, such as 198.51.100.0/24'), 'The subnet.'),
        via: field(Ip, 'The router that leads there.'),
      }),
      32,
      'routes',
    ),
    'Further routes.',
  ),
  dns: optional(listOf(Ip, 4, 'IP addresses'), 'Name servers. They need systemd-resolved.'),
});

const Interfaces = Type.Record(Type.String(), InterfaceEntrySchema, {
  maxProperties: maxInterfaces,
  description: 'a map from the names of interfaces to their settings',
});

export const NetworkFileSchema = closed({
  interfaces: optional(Interfaces, 'The interfaces that all hosts of the file have, by name.'),
  hosts: field(
    Type.Record(Type.String(), Interfaces, {
      maxProperties: maxHosts,
      description: 'a map from the names of hosts to their interfaces',
    }),
    'By host: its further interfaces, and keys that replace the common ones. Other hosts are left alone.',
  ),
});
export type NetworkFile = Infer<typeof NetworkFileSchema>;

export const NetworkRequestSchema = closed({
  file: optional(NetworkFileSchema, 'The content of a network file. Give either this or `vlans`.'),
  vlans: optional(
    closed({
      bridge: field(InterfaceName, 'The bridge.'),
      add: optional(Vlans, 'VLANs to add.'),
      remove: optional(Vlans, 'VLANs to remove.'),
    }),
    'Changes the VLANs of a bridge on all hosts that have it, and nothing else.',
  ),
  hosts: optional(
    Type.Array(HostName, { minItems: 1, maxItems: maxHosts, description: 'a list of hosts' }),
    'Change only these hosts, in this order.',
    'all; the master and the host that is asked come last',
  ),
  takeOver: flag('Take over interfaces that another program manages, or that were set up by hand.'),
  allowDowntime: flag(
    'Go on although a host cannot be emptied, or the cluster needs it. Its guests may pause, or be restarted elsewhere.',
  ),
  plan: optional(
    textUpTo(16),
    'The `id` of a plan. The change is refused if its plan is another one by now.',
  ),
});
export type NetworkRequest = Infer<typeof NetworkRequestSchema>;

export const HostNetworkSchema = closed({
  name: text('Name of the host.'),
  answered: boolean('Otherwise its interfaces are not known.'),
  problem: textOrNull('Why Holdfast cannot change its network.'),
  isDamaged: boolean('The files that Holdfast has written for its network are damaged or edited.'),
  interfaces: objects('Its interfaces, without those of guests.', {
    name: text('Its name on the host.'),
    type: field(Type.Enum([...interfaceTypes, 'other']), 'What it is.'),
    mac: textOrNull('The permanent address of a port.'),
    master: textOrNull('The bond or bridge that it belongs to.'),
    lower: textOrNull('The interface that a VLAN interface is on.'),
    link: field(
      Type.Enum(['up', 'down', 'off']),
      '`off`: it is switched off, so its link is not known.',
    ),
    speedMbps: integerOrNull('The speed of a port, in Mbit/s.'),
    mtu: integer('The largest packet, in bytes.'),
    maxMtu: integerOrNull('The largest MTU that it allows.'),
    addresses: texts('Its addresses, with their prefix lengths.'),
    vlans: texts('The tagged VLANs of a bridge, such as `20` or `100-199`.'),
    neighbour: objectOrNull('What LLDP says is at the other end of a port. It needs lldpd.', {
      name: text('Name of the switch.'),
      port: text('Its port.'),
    }),
    bond: optional(
      closed({
        mode: field(Type.Enum([...bondModes]), '`802.3ad` is LACP.'),
        activePort: optional(Type.String(), 'The port that an `active-backup` bond uses now.'),
        primary: optional(Type.String(), 'The port that it prefers.'),
        upDelayMs: optional(Type.Integer(), 'How long a link must be up before its port is used.'),
        downDelayMs: optional(Type.Integer(), 'How long it must be down before its port is left.'),
        lacpRate: optional(Type.Enum([...lacpRates]), 'The rate that it asks the switch for.'),
      }),
      'The settings of a bond in a mode that a network file has. Those at their defaults are absent.',
    ),
    managedBy: field(
      nullable(Type.Enum([...networkManagers])),
      'Who has set it up. Null: it is not in use.',
    ),
    extras: texts('Its settings that a network file cannot express.'),
  }),
});
export type HostNetworkReply = Infer<typeof HostNetworkSchema>;

export const NetworkPlanSchema = closed({
  id: text('It stays the same while the plan does.'),
  hosts: objects('The hosts that change, in the order of their turns.', {
    name: text('Name of the host.'),
    changes: texts('What changes.'),
    isEmptied: boolean(
      'Its guests are migrated away first, because its traffic may be interrupted.',
    ),
    vms: integer('Number of its guests.'),
    warnings: texts('What may not be meant.'),
  }),
  refusals: objects('Why the change would be refused. Empty if it can begin.', {
    text: text('The reason.'),
    path: texts('The way from the root of the file to the key that is meant. Empty if none is.'),
  }),
});
export type NetworkPlan = Infer<typeof NetworkPlanSchema>;

export const NetworkChangeSchema = closed({
  id: textOrNull('Id of the last change.'),
  state: field(Type.Enum([...changeStates]), 'While it is `cancelling`, a host finishes its turn.'),
  since: numberOrNull('When it was ordered, in milliseconds since 1970.'),
  current: textOrNull('The host whose turn it is, or at which it has stopped.'),
  problem: textOrNull(
    'Why it has failed. It is set while that host is still getting its VMs back.',
  ),
  nextStep: textOrNull('What to do now.'),
  hosts: objects('The hosts, in the order of their turns.', {
    name: text('Name of the host.'),
    step: field(Type.Enum([...changeSteps]), 'Where it stands.'),
    detail: textOrNull('What the step waits for.'),
    isKept: boolean('It has kept the change.'),
    warnings: texts('What it does not reach in a new subnet.'),
  }),
});
export type NetworkChangeReply = Infer<typeof NetworkChangeSchema>;
