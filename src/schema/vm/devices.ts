// Schemas of a VM's network cards, cloud-init settings and virtual hardware.

import { type TSchema, Type } from 'typebox';
import { basicCpuModels } from '../../model/cpu/cpu.ts';
import { networkFaultCauses } from '../../model/network/guest-networks.ts';
import { ipv4Pattern } from '../../model/network/ip.ts';
import { maxRemovedKeys } from '../../model/vm/cloud-init.ts';
import { maxNicQueues, maxNics, maxTrunkRanges, nicModels } from '../../model/vm/nic.ts';
import {
  between,
  closed,
  Flag,
  field,
  flag,
  type Infer,
  integer,
  marked,
  Name,
  objectOrNull,
  optional,
  orNull,
  text,
  texts,
} from '../common.ts';
import { VlanRange } from '../vlan-range.ts';
import { CardFirewallReply, CardSecurityChange, cardSecurity } from './card-security.ts';
import { DeviceLabel } from './machine.ts';

const NicModel = Type.Enum([...nicModels], { description: nicModels.join(' or ') });

const Forward = closed({
  protocol: optional(
    Type.Enum(['tcp', 'udp'], { description: 'tcp or udp' }),
    'Protocol to forward.',
    '`tcp`',
  ),
  hostAddress: optional(
    Type.String({ pattern: ipv4Pattern, description: 'an IPv4 address of the host' }),
    'Address to listen on. With one other than loopback or `0.0.0.0`, the VM cannot fail over.',
    '`127.0.0.1`',
  ),
  hostPort: field(between(1, 65_535, 'a port'), 'Port on the host that runs the VM.'),
  guestPort: field(between(1, 65_535, 'a port'), 'Port in the guest.'),
});

const nic = {
  label: optional(
    DeviceLabel,
    'Identifies the card in a VM file and in OpenTofu. Backups and clones keep it.',
  ),
  bridge: optional(
    marked(
      'network',
      Type.String({
        pattern: '^[A-Za-z0-9_][A-Za-z0-9_.-]{0,14}$',
        description:
          'the name of a bridge: at most 15 letters, digits, dots, hyphens and underscores',
      }),
    ),
    'Linux bridge to attach to. The VM runs only on hosts that have it. Give this, `privateNetwork` or `user`.',
  ),
  privateNetwork: optional(
    marked('network', Name),
    'Private network to attach to. The card then has the `bridge` of that network, which decides if both are given.',
  ),
  user: optional(
    Flag,
    "Use QEMU's user-mode network (NAT), which needs neither root nor a bridge.",
  ),
  vlan: optional(
    between(1, 4094, 'a VLAN id'),
    'Make the card an untagged port of this VLAN. The bridge must filter VLANs.',
  ),
  vlans: optional(
    Type.Array(VlanRange, {
      minItems: 1,
      maxItems: maxTrunkRanges,
      description: `a list of 1 to ${maxTrunkRanges} VLANs or ranges`,
    }),
    'Make the card a trunk that carries these VLANs with their tags, such as `10` and `20-29`. Untagged frames pass only with `vlan`. It excludes a filter and a firewall.',
  ),
  mac: optional(
    Type.String({ maxLength: 17, description: 'a MAC address such as 52:54:00:12:34:56' }),
    'MAC address. One that another VM has is refused.',
    "`52:48:...`, derived from the VM's id",
  ),
  model: optional(NicModel, 'Device model.', '`virtio`'),
  mtu: optional(
    between(576, 65_520, 'an MTU'),
    "MTU of the card. It must not exceed the bridge's.",
  ),
  guestName: optional(
    Type.String({ pattern: '^[a-z0-9]{0,15}$', description: 'an interface name such as ens192' }),
    'Puts the card where Linux gives it this name, such as `ens192`, `enp1s0` or `eno1`. In a change, `""` removes it.',
    '`enp32s0` for `nic0`, `enp33s0` for `nic1`, and so on',
  ),
  queues: optional(
    between(1, maxNicQueues, 'a number of queues'),
    'Queue pairs of a virtio card on a bridge.',
    'one per vCPU, at most 8',
  ),
  forwards: optional(
    Type.Array(Forward, { maxItems: 32, description: 'a list of at most 32 forwarded ports' }),
    'With `user`: ports of the host that lead to the guest.',
  ),
  restrict: flag(
    'With `user`: the guest can only answer forwarded connections. Otherwise it reaches all that its host does, loopback included.',
  ),
  ...cardSecurity,
};

export const NicRequest = marked('card', closed(nic));

const removable = <Schema extends TSchema>(schema: Schema) =>
  optional(orNull(schema), 'As at creation; null removes it.');

export const NicChange = marked(
  'card',
  closed({
    ...nic,
    bridge: optional(nic.bridge, 'Moves the card to this bridge. It keeps its `vlan` and `vlans`.'),
    mac: optional(nic.mac, 'MAC address. One that another VM has is refused.'),
    model: optional(NicModel, 'Device model.'),
    label: removable(DeviceLabel),
    vlan: removable(nic.vlan),
    vlans: removable(nic.vlans),
    mtu: removable(nic.mtu),
    queues: removable(nic.queues),
    forwards: removable(nic.forwards),
    restrict: removable(Flag),
    filter: CardSecurityChange.properties.filter,
    addresses: removable(nic.addresses),
    floating: removable(nic.floating),
    allow: removable(nic.allow),
    firewall: CardSecurityChange.properties.firewall,
  }),
);

export const NicRequests = Type.Array(NicRequest, {
  maxItems: maxNics,
  description: `a list of at most ${maxNics} network cards`,
});

export const NicReply = closed({
  ...nic,
  name: text('`nic0`, `nic1` and so on.'),
  mac: text('MAC address.'),
  model: field(NicModel, 'Device model.'),
  vlans: optional(
    Type.Array(Type.String()),
    'The tagged VLANs of a trunk, such as `10` and `20-29`.',
  ),
  firewall: optional(CardFirewallReply, 'Its firewall.'),
});

const Address = Type.String({ maxLength: 64 });

export const StaticAddressSchema = closed({
  address: field(Address, 'IPv4 or IPv6 address with prefix length, such as `192.0.2.50/24`.'),
  gateway: optional(Address, 'Default gateway.'),
  dns: optional(Type.Array(Address, { maxItems: 3 }), 'Up to three name servers.'),
});

const AddressChange = closed({
  address: optional(Address, 'IPv4 or IPv6 address with prefix length, such as `192.0.2.50/24`.'),
  gateway: optional(orNull(Address, 'an address'), 'Default gateway; null removes it.'),
  dns: optional(Type.Array(Address, { maxItems: 3 }), 'Replaces the name servers.'),
});

const IpConfig = Type.Union([Type.Literal('dhcp'), StaticAddressSchema], {
  description: '`dhcp`, or `address` and optionally `gateway` and a list of up to 3 `dns`',
});

export const cloudInit = {
  sshKeys: optional(
    Type.Array(Type.String(), { description: 'a list of public keys' }),
    "OpenSSH public keys for the image's default user.",
  ),
  ip: optional(
    Type.Record(Type.String(), IpConfig, {
      description: '`dhcp` or a static address for each network card',
    }),
    'Addresses by card: its label, or `nic0`, `nic1` and so on.',
    'DHCP on `nic0`',
  ),
  userData: optional(
    Type.String({ description: 'text' }),
    'A `#cloud-config` document or a script, of at most 32 KiB.',
  ),
  unattend: optional(
    Type.String({ description: 'text' }),
    'An answer file for Windows Setup, in which placeholders such as `{{name}}` and `{{address}}` are filled in. It shares the 32 KiB of the user data.',
  ),
};

export const CloudInit = closed({
  ...cloudInit,
  instanceId: optional(
    Type.String({
      pattern: '^[\\w-]{1,100}$',
      description: 'letters, digits, hyphens and underscores',
    }),
    'The instance id. cloud-init sets a guest up again if it differs from that of the last boot.',
    "`holdfast-` and the VM's id",
  ),
  userDataRevision: optional(
    Type.Integer({ minimum: 1 }),
    'Set by Holdfast: counts the changes of the user data, and is appended to the instance id.',
  ),
  removedKeys: optional(
    Type.Array(
      Type.String({
        pattern: '^[A-Za-z0-9+/]{24,96}$',
        description: '24 to 96 characters of base64',
      }),
      { maxItems: maxRemovedKeys },
    ),
    'Set by Holdfast: the ends of former keys, which the guest removes.',
  ),
});

export const CloudInitChange = closed({
  sshKeys: optional(cloudInit.sshKeys, 'Replaces all public keys.'),
  addSshKeys: optional(cloudInit.sshKeys, 'Keys to add.'),
  removeSshKeys: optional(
    cloudInit.sshKeys,
    'Keys to remove. Their options and comments do not matter.',
  ),
  ip: optional(
    Type.Record(
      Type.String(),
      Type.Union([Type.Literal('dhcp'), AddressChange, Type.Null()], {
        description: '`dhcp`, a static address, or null',
      }),
    ),
    'Addresses by card. Cards and keys that are not named stay; null removes one.',
  ),
  userData: optional(
    orNull(Type.String(), 'text'),
    'Replaces the user data, all of which the guest then runs; null removes it.',
  ),
  unattend: optional(orNull(Type.String(), 'text'), 'Replaces the answer file; null removes it.'),
});

export const HardwareReply = closed({
  machineType: text('QEMU machine type.'),
  cpuModel: Type.String({ meaning: 'CPU model.', knownValues: basicCpuModels }),
  baseCpuFlags: optional(Type.Array(Type.String()), 'The CPU flags that were chosen for the VM.'),
  cpuFlags: optional(Type.Array(Type.String()), "The user's CPU flags, which override those."),
  addressBits: optional(
    Type.Integer(),
    'Width of a physical address, if its memory needs more than 40 bits.',
  ),
  physicalBlockBytes: integer(
    'Physical block size that the disks report, unless the VM has `smallSectors`.',
  ),
  pci: field(
    Type.Record(
      Type.String(),
      closed({
        address: text('`SLOT.FUNCTION` on the root bus.'),
        rootPort: optional(
          Type.Boolean(),
          'The device is behind a PCIe root port at that address.',
        ),
      }),
    ),
    'PCI address of each disk and network card.',
  ),
  spareNicPorts: optional(
    Type.Integer(),
    'Free ports for hot-plugged network cards; absent: cards change only at a start.',
  ),
  nicQueueLimit: optional(
    Type.Integer(),
    'A virtio card on a bridge has a queue pair per vCPU, up to this many; absent: one, without vhost-net. A card with `queues` has that many.',
  ),
});

const StorageStateReply = closed({
  problem: objectOrNull('Why the host cannot use the storage; null if it can.', {
    kind: text('Such as `no-monitors`, `inactive` or `missing-package`.'),
    detail: text('The same for people.'),
    pool: optional(Type.String(), 'The pool of the storage, or another one that images use.'),
    placementGroups: optional(Type.Array(Type.String()), 'The affected placement groups.'),
    osds: optional(Type.Array(Type.Integer()), 'The OSDs that are down or do not answer.'),
    package: optional(Type.String(), 'The Debian package to install.'),
    reachesOsds: optional(Type.Boolean(), 'The OSDs still answer, so running guests go on.'),
  }),
  unaffected: optional(Type.Array(Type.String()), 'Images that it can use despite the problem.'),
  affected: optional(Type.Array(Type.String()), 'If present, the only images that it cannot use.'),
});

export const CapabilitiesReply = closed({
  accelerator: text('`kvm`, or `tcg` for emulation.'),
  fallbackReason: optional(Type.String(), 'Why KVM is not used although it was not disabled.'),
  kvmDevice: optional(Type.Enum(['missing', 'denied']), 'Set if that reason is `/dev/kvm`.'),
  bridges: texts('Its Linux bridges.'),
  vlanBridges: texts('The bridges that filter VLANs.'),
  bridgeMtus: optional(
    Type.Record(Type.String(), Type.Integer()),
    'MTU by bridge; 1500 if not listed.',
  ),
  unreachableRepositories: optional(
    Type.Record(Type.String(), Type.String()),
    'Why it cannot read these repositories of live restores.',
  ),
  networkFaults: optional(
    Type.Array(
      closed({
        bridge: text('The bridge.'),
        vlan: optional(Type.Integer(), 'Only this VLAN, or with 0 only the cards without a VLAN.'),
        cause: field(
          Type.Enum([...networkFaultCauses]),
          "`unheard`: the links are up, but the probes of the other hosts do not arrive. `firewall`: the host's firewall drops bridged traffic. `mtu`: large packets are lost.",
        ),
        ipVersion: optional(Type.Enum([4, 6]), 'With `firewall`: only this IP version is dropped.'),
        mtu: optional(
          Type.Integer(),
          'With `mtu`: only cards with at least this MTU are affected.',
        ),
        isUnlocated: optional(
          Type.Boolean(),
          'The fault may be at another host, so no VM is migrated for it.',
        ),
      }),
    ),
    'Its guest networks that are cut off.',
  ),
  qemuVersion: optional(Type.String(), 'The version of the QEMU in which it starts guests.'),
  machineTypes: texts('Machine types that its QEMU has.'),
  cpuModels: texts('Basic CPU models that it can run.'),
  cpu: optional(
    closed({
      vendor: text('Such as `GenuineIntel`.'),
      models: texts('The other CPU models that it can run.'),
      modelGaps: optional(
        Type.Record(Type.String(), Type.Array(Type.String())),
        'By a CPU model that it could almost run: the flags that it lacks.',
      ),
      flags: texts('CPU flags that a VM can add or remove.'),
      syntheticFlags: optional(
        Type.Array(Type.String()),
        'Those of `flags` that concern a flaw of older processors, and that it only shows to guests.',
      ),
      missingFlags: texts('CPU flags that a VM can only remove.'),
      addressBits: integer('Width of a physical address.'),
    }),
    'Its processor, as guests see it. The cluster status leaves it out.',
  ),
  bootImages: optional(Type.Array(Type.String()), 'Boot images in its configuration.'),
  hasRbdDriver: optional(Type.Boolean(), 'Its guests can open RBD images.'),
  firmwares: optional(
    Type.Array(Type.String()),
    'Its UEFI firmware builds, such as `uefi-secure-boot`.',
  ),
  hasTpm: optional(Type.Boolean(), 'It can give its guests a TPM.'),
  hasPacketFilter: optional(Type.Boolean(), 'It can enforce address filters and firewalls.'),
  poolDevices: optional(
    Type.Record(Type.String(), Type.Integer()),
    'By device pool: how many devices its guests have or can get, without those of optional requests.',
  ),
  hugepageBytes: optional(
    Type.Integer(),
    'Size of the huge pages that its guests have or can get.',
  ),
  features: optional(Type.Array(Type.String()), 'Optional VM features that its release supports.'),
  storages: optional(
    Type.Record(Type.String(), StorageStateReply),
    'By name, what its last probe of each Ceph storage has found.',
  ),
});

export type NicRequestBody = Infer<typeof NicRequest>;
export type NicChangeBody = Infer<typeof NicChange>;
export type CloudInitBody = Infer<typeof CloudInit>;
