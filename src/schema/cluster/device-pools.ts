// The PCI and USB devices of hosts, and the pools that they are in.

import { Type } from 'typebox';
import { memberStates, poolLimits } from '../../model/passthrough/pool.ts';
import {
  boolean,
  closed,
  field,
  flag,
  forCluster,
  HostName,
  type Infer,
  integerOrNull,
  marked,
  Name,
  objectOrNull,
  objects,
  optional,
  QueryFlag,
  text,
  textOrNull,
  texts,
  textUpTo,
  vmIdAndName,
  written,
} from '../common.ts';
import { Bus } from '../vm/passed-device.ts';

const Description = Type.String({
  maxLength: poolLimits.descriptionLength,
  description: `at most ${poolLimits.descriptionLength} characters`,
});

const identity = {
  address: text('A PCI address such as `0000:01:00.0`, or a USB port such as `1-1.2`.'),
  vendor: text('Its vendor id, as four hexadecimal digits.'),
  product: text('Its product id, likewise.'),
  name: text('Its name, which may come from the device itself.'),
};
const serial = textOrNull('The serial number by which a USB device is found at any port.');

export const HostDeviceSchema = closed({
  bus: field(Bus, 'The bus that it is on.'),
  ...identity,
  serial,
  class: text('Such as `display`, `network` or `storage`.'),
  driver: textOrNull("The host's driver that has it now."),
  iommuGroup: integerOrNull('Its IOMMU group. Null for USB, and without an IOMMU.'),
  functions: texts('The addresses of the other functions of its card, which are passed with it.'),
  reachesOutside: boolean(
    'Whether a guest that has it is killed, not paused, when its lease ends.',
  ),
  obstacle: objectOrNull('Why it cannot be passed. Null: it can.', {
    kind: text('Such as `no-iommu`, `shared-group`, `host-storage`, `in-use` or `missing`.'),
    detail: text('The reason in words.'),
  }),
  pool: textOrNull('The pool that it is in.'),
  usedBy: objectOrNull('The VM whose guest has it.', vmIdAndName),
});
export type HostDeviceReply = Infer<typeof HostDeviceSchema>;

export const HostDeviceQuerySchema = closed({
  all: optional(
    QueryFlag,
    'Also list bridges, hubs and other parts of the machine itself.',
    'false',
  ),
});

export const DevicePoolQuerySchema = closed({
  states: optional(
    QueryFlag,
    'Ask the hosts for the states of the devices. Otherwise each is `unknown`, and the reply comes at once.',
    'true',
  ),
});

export const DevicePoolSchema = closed({
  name: text('Name of the pool.'),
  bus: field(Bus, 'The bus of its devices.'),
  description: text('A note for people.'),
  devices: objects('Its devices.', {
    host: text('The host that has it.'),
    ...identity,
    serial: forCluster(serial),
    state: field(
      Type.Enum([...memberStates]),
      '`replaced`: another device has its address. `blocked`: it cannot be passed now. `unknown`: its host does not answer.',
    ),
    reachesOutside: optional(
      Type.Boolean(),
      'Whether a guest that has it is killed, not paused, when its lease ends. Absent while the device cannot be seen.',
    ),
    problem: forCluster(textOrNull('Why it cannot be passed.')),
    usedBy: optional(
      closed(vmIdAndName),
      "The VM whose guest has it. Absent if there is none, or if it is outside the caller's projects.",
    ),
  }),
  vms: objects('The VMs that name it. The member of a project sees only its own.', vmIdAndName),
});
export type DevicePoolReply = Infer<typeof DevicePoolSchema>;

export const DevicePoolSavedSchema = closed({
  ...DevicePoolSchema.properties,
  ...written,
  notes: texts('What else follows from the change, in words.'),
});
export type DevicePoolSaved = Infer<typeof DevicePoolSavedSchema>;

const pool = field(marked('devicePool', Name), 'Name of the pool.');
const host = field(HostName, 'The host that has the device.');

export const DevicePoolParamsSchema = closed({ pool });

export const DevicePoolRequestSchema = closed({
  name: field(Name, 'Name of the pool.'),
  bus: field(Bus, 'The bus of its devices.'),
  description: optional(Description, 'A note for people.', 'none'),
});
export type DevicePoolRequest = Infer<typeof DevicePoolRequestSchema>;

export const DevicePoolChangeSchema = closed({
  description: field(Description, 'A note for people.'),
});

export const PoolDeviceRequestSchema = closed({
  host,
  address: field(textUpTo(64), 'Its PCI address or USB port.'),
  force: flag(
    'Add it despite an obstacle that can be cured. No guest gets it until then.',
    'false',
  ),
});
export type PoolDeviceRequest = Infer<typeof PoolDeviceRequestSchema>;

export const PoolDeviceParamsSchema = closed({
  pool,
  host,
  address: field(textUpTo(128), 'Its PCI address, its USB port or its serial number.'),
});
