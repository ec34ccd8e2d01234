// Schemas of a VM's network cards, cloud-init settings and virtual hardware.

import { type Static, Type } from 'typebox';
import { cpuModels } from '../../model/vm/hardware.ts';
import { ipv4Pattern } from '../../model/vm/ip.ts';
import { maxNics, nicModels } from '../../model/vm/nic.ts';
import { bootDevices } from '../../model/vm/vm.ts';
import { closed, type DeepReadonly } from './common.ts';

const between = (minimum: number, maximum: number, what: string) =>
  Type.Integer({ minimum, maximum, description: `${what} from ${minimum} to ${maximum}` });

const Flag = Type.Boolean({ description: 'true or false' });
const NicModel = Type.Enum([...nicModels], { description: nicModels.join(' or ') });

const Forward = closed({
  protocol: Type.Optional(Type.Enum(['tcp', 'udp'], { description: 'tcp or udp' })),
  hostAddress: Type.Optional(
    Type.String({ pattern: ipv4Pattern, description: 'an IPv4 address of the host' }),
  ),
  hostPort: between(1, 65_535, 'a port'),
  guestPort: between(1, 65_535, 'a port'),
});

const nic = {
  bridge: Type.Optional(
    Type.String({
      pattern: '^[A-Za-z0-9_][A-Za-z0-9_.-]{0,14}$',
      description:
        'the name of a bridge: at most 15 letters, digits, dots, hyphens and underscores',
    }),
  ),
  user: Type.Optional(Flag),
  vlan: Type.Optional(between(1, 4094, 'a VLAN id')),
  mac: Type.Optional(
    Type.String({ maxLength: 17, description: 'a MAC address such as 52:54:00:12:34:56' }),
  ),
  model: Type.Optional(NicModel),
  mtu: Type.Optional(between(576, 65_520, 'an MTU')),
  forwards: Type.Optional(
    Type.Array(Forward, { maxItems: 32, description: 'a list of at most 32 forwarded ports' }),
  ),
  restrict: Type.Optional(Flag),
};

export const NicRequest = closed(nic);

export const NicRequests = Type.Array(NicRequest, {
  maxItems: maxNics,
  description: `a list of at most ${maxNics} network cards`,
});

export const NicReply = closed({
  ...nic,
  name: Type.String(),
  mac: Type.String(),
  model: NicModel,
});

const Address = Type.String({ maxLength: 64 });

export const cloudInit = {
  sshKeys: Type.Optional(Type.Array(Type.String(), { description: 'a list of public keys' })),
  ip: Type.Optional(
    Type.Record(
      Type.String(),
      Type.Union(
        [
          Type.Literal('dhcp'),
          closed({
            address: Address,
            gateway: Type.Optional(Address),
            dns: Type.Optional(Type.Array(Address, { maxItems: 3 })),
          }),
        ],
        {
          description: '`dhcp`, or `address` and optionally `gateway` and a list of up to 3 `dns`',
        },
      ),
      { description: 'an address for each network card named: `nic0`, `nic1` and so on' },
    ),
  ),
  userData: Type.Optional(Type.String({ description: 'the text of the user data' })),
};

export const CloudInit = closed(cloudInit);

export const BootOrder = Type.Array(
  Type.Enum([...bootDevices], { description: 'disk, cdrom or net' }),
  { minItems: 1, maxItems: bootDevices.length, description: 'a list of disk, cdrom and net' },
);

const CpuModel = Type.Enum([...cpuModels], { description: `one of ${cpuModels.join(', ')}` });

export const hardwareChoice = {
  cpuModel: Type.Optional(CpuModel),
  machineType: Type.Optional(
    Type.String({
      pattern: '^pc-q35-[A-Za-z0-9.]{1,32}$',
      description: 'a versioned q35 machine type such as pc-q35-7.2',
    }),
  ),
};

export const HardwareReply = closed({
  machineType: Type.String(),
  cpuModel: CpuModel,
  physicalBlockBytes: Type.Integer(),
  pci: Type.Record(
    Type.String(),
    closed({ address: Type.String(), rootPort: Type.Optional(Type.Boolean()) }),
  ),
});

export const CapabilitiesReply = closed({
  accelerator: Type.String(),
  fallbackReason: Type.Optional(Type.String()),
  bridges: Type.Array(Type.String()),
  vlanBridges: Type.Array(Type.String()),
  bridgeMtus: Type.Optional(Type.Record(Type.String(), Type.Integer())),
  machineTypes: Type.Array(Type.String()),
  cpuModels: Type.Array(Type.String()),
  features: Type.Optional(Type.Array(Type.String())),
});

export type NicRequestBody = DeepReadonly<Static<typeof NicRequest>>;
export type CloudInitBody = DeepReadonly<Static<typeof CloudInit>>;
