// Schemas of storage policies, object queries and VM metadata.

import { type Static, Type } from 'typebox';
import type { JsonValue } from '../../model/json.ts';
import { limits } from '../../model/limits.ts';
import {
  between,
  boolean,
  closed,
  DeviceClass,
  field,
  type Infer,
  integer,
  marked,
  Name,
  nullable,
  objects,
  optional,
  queryFlag,
  text,
  textOrNull,
  texts,
  textUpTo,
  VmNameOrId,
  vmIdAndName,
} from '../common.ts';
import type { ObjectInfoSchema } from './object.ts';
import { policyKeys } from './policy.ts';

export const PolicyRequestSchema = closed({
  name: field(Name, 'Name of the policy.'),
  ...policyKeys,
  stripes: optional(
    between(1, limits.maxStripes),
    'Components that each replica is striped over at least.',
    '`1`',
  ),
});

export const PolicyParamsSchema = closed({
  policy: textUpTo(128, 'the name of a policy'),
});

export const PolicyInfoSchema = closed({
  name: text('Name of the policy.'),
  failuresToTolerate: integer('Host failures that an object survives.'),
  replicas: integer('Copies of the data, each on another host.'),
  stripes: integer('Components that each replica is striped over at least.'),
  thick: boolean('Whether all space is allocated at creation.'),
  deviceClass: field(nullable(DeviceClass), 'Null: devices of either class.'),
  limits: policyKeys.limits,
  hostsNeeded: integer('Hosts that an object of this policy needs.'),
  isBuiltIn: boolean('Built-in policies cannot be removed.'),
  isDefault: boolean('Whether it applies where no policy is named.'),
});

export const DefaultPolicySchema = closed({
  ...PolicyInfoSchema.properties,
  warning: optional(Type.String(), 'Present if the cluster has too few hosts for it.'),
});

export const ObjectParamsSchema = closed({
  object: marked('object', textUpTo(192, 'an object id, or VM/DISK')),
});

export const ObjectQuerySchema = closed({
  vm: optional(VmNameOrId, 'List only the objects of this VM.'),
  problems: queryFlag('List only objects that do not comply with their policy.'),
});

const service = field(
  Type.String({ minLength: 1, description: 'the name of a service' }),
  'The program that owns the key.',
);
const key = field(Type.String({ minLength: 1, description: 'the name of a key' }), 'The key.');

const Json = Type.Unsafe<JsonValue>({});

const MetadataChange = closed({
  vm: field(VmNameOrId, 'The VM.'),
  service,
  key,
  value: field(Json, 'The new value; null removes the key.'),
  expected: optional(Json, 'Set only if the key has this value; null: only if it has none.'),
  revision: optional(
    Type.Integer({ minimum: 0, description: 'the revision of a namespace record' }),
    "Set only if the VM's record has this revision.",
  ),
});

export const MetadataChangesSchema = closed({
  changes: field(
    Type.Array(MetadataChange, {
      minItems: 1,
      maxItems: limits.maxMetadataChanges,
      description: `a list of 1 to ${limits.maxMetadataChanges} changes`,
    }),
    'The changes.',
  ),
});

export const MetadataQuerySchema = closed({
  service,
  key,
  vms: optional(
    Type.String({ minLength: 1, description: 'VM names separated by commas' }),
    'The VMs to read.',
    'all accessible VMs',
  ),
});

export const MetadataReplySchema = closed({
  values: objects('One entry for each VM that has the key.', {
    ...vmIdAndName,
    value: field(Json, 'The value.'),
    revision: integer("Revision of the VM's record."),
  }),
  without: texts('Requested VMs that lack the key.'),
  inaccessible: texts('Requested VMs that are inaccessible.'),
  objectReads: integer('Object reads that the answer took.'),
});

export const MetadataOutcomeSchema = closed({
  vm: text('The VM.'),
  done: boolean('Whether the key was set.'),
  code: textOrNull('If not: the error code, `conflict` for a failed condition.'),
  message: textOrNull('If not: the error message.'),
});

export type MetadataRequest = Static<typeof MetadataChange>;
export type MetadataValuesReply = Infer<typeof MetadataReplySchema>;
export type MetadataOutcomeReply = Infer<typeof MetadataOutcomeSchema>;
export type ObjectReply = Infer<typeof ObjectInfoSchema>;
export type PolicyReply = Infer<typeof PolicyInfoSchema>;
