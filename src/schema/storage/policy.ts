// Schemas of a storage policy, given by its name or by its values.

import { Type } from 'typebox';
import { limits } from '../../model/limits.ts';
import { between, closed, DeviceClass, field, flag, marked, optional } from '../common.ts';
import { Bandwidth, Iops, limitsSchema } from './disk-limits.ts';

export const policyKeys = {
  failuresToTolerate: field(
    between(0, limits.maxFailuresToTolerate),
    'Host failures that an object survives. f failures take f+1 replicas and 2f+1 hosts.',
  ),
  replicas: optional(
    between(1, 2 * limits.maxFailuresToTolerate + 1),
    'Copies of the data, from f+1 to 2f+1. More copies survive more lost devices, but a VM still needs f+1 of the 2f+1 hosts to run.',
    'f+1',
  ),
  stripes: field(
    between(1, limits.maxStripes),
    'Components that each replica is striped over at least, all on one host. A disk that is larger than a device gets more.',
  ),
  thick: flag('Allocate all space when the object is created.'),
  deviceClass: optional(
    DeviceClass,
    'Use only devices of this class.',
    '`large`, then `fast` if those are full',
  ),
  limits: optional(
    limitsSchema(Iops, Bandwidth),
    "Limits of the guest's I/O on each hard disk. A lower limit of the disk itself wins.",
    'none',
  ),
};

export const StoragePolicySchema = closed(policyKeys);

export const Policy = Type.Union(
  [marked('policy', Type.String({ minLength: 1 })), StoragePolicySchema],
  {
    description:
      `the name of a storage policy, or failuresToTolerate (0 to ${limits.maxFailuresToTolerate}) ` +
      `and stripes (1 to ${limits.maxStripes})`,
  },
);
