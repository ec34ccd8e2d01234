// Schemas of a request to clone a VM, and of its result.

import { Type } from 'typebox';
import {
  closed,
  field,
  flag,
  type Infer,
  marked,
  Name,
  optional,
  text,
  textOrNull,
  texts,
  textUpTo,
  VmIdText,
  VmName,
} from '../common.ts';
import { lacks, skipUnreadable } from '../losses.ts';
import { Policy } from '../storage/policy.ts';
import { CopyAddresses } from './card-security.ts';
import { cloudInit } from './devices.ts';
import { settingSchemas } from './settings.ts';

export const CloneRequestSchema = closed({
  name: field(marked('newVm', VmName), 'Name of the clone.'),
  snapshot: optional(
    textUpTo(128, 'the name of a snapshot'),
    'Clone the VM as it was at this snapshot.',
    'its present state',
  ),
  project: optional(
    marked('copyProject', Name),
    "The clone's project, whose quota and limits apply. A member needs the role `operator` in both projects.",
    "the source's",
  ),
  cpus: optional(settingSchemas.cpus, 'Number of vCPUs.', "the source's"),
  memoryBytes: optional(settingSchemas.memoryBytes, 'Memory size.', "the source's"),
  storage: optional(
    marked('storage', Name),
    "The Ceph storage of the clone's disks, or `builtin`.",
    'that of each disk; `builtin` with `policy`',
  ),
  policy: optional(Policy, "Storage policy of the clone's disks.", 'that of each disk'),
  full: flag(
    'Copy all data.',
    '`false`: a disk that stays in its Ceph storage is linked to its source',
  ),
  cloudInit: optional(
    closed({
      sshKeys: optional(cloudInit.sshKeys, 'Replaces the public keys.', "the source's"),
      ip: optional(cloudInit.ip, 'Addresses by card.', 'DHCP where the source has an address'),
      userData: optional(cloudInit.userData, 'Replaces the user data.', "the source's"),
      unattend: optional(
        cloudInit.unattend,
        'Replaces the answer file for Windows.',
        "the source's",
      ),
    }),
    'cloud-init settings. The clone gets a new instance id, and its name as host name.',
  ),
  addresses: CopyAddresses,
  keepTpm: flag(
    'Copy the state of the TPM, with its keys. A guest whose disks are sealed to the TPM needs that.',
    '`false`: the clone gets a new TPM',
  ),
  tags: optional(settingSchemas.tags, 'Replaces the tags.', "the source's"),
  description: optional(settingSchemas.description, 'Replaces the description.', "the source's"),
  template: flag('Mark the clone as a template.'),
  start: flag('Start the clone when it is complete.'),
  skipUnreadable,
});

export type CloneRequestBody = Infer<typeof CloneRequestSchema>;

export const CloneResultSchema = closed({
  vm: field(VmIdText, 'Id of the clone.'),
  name: text('Name of the clone.'),
  host: textOrNull('Where it was started; null if it is off.'),
  linked: optional(Type.Array(Type.String()), 'The disks that are linked to their source.'),
  notes: texts('What the clone has not got from its source, as sentences without a full stop.'),
  lacks,
});
export type CloneResult = Infer<typeof CloneResultSchema>;
