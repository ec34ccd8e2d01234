// Schemas of a storage object as the API reports it: its layout, its voters and its health.

import { Type } from 'typebox';
import {
  closed,
  field,
  integer,
  integerOrNull,
  objectOrNull,
  objects,
  optional,
  text,
  textOrNull,
  texts,
} from '../common.ts';
import { StoragePolicySchema } from './policy.ts';

const Accessibility = Type.Union([
  closed({ accessible: field(Type.Literal(true), 'Whether the object can be opened.') }),
  closed({
    accessible: Type.Literal(false),
    object: textOrNull('If not: the object that is missing.'),
    hosts: texts('If not: the hosts that are missing.'),
    text: text('If not: the reason, as a sentence.'),
  }),
]);

export const ComponentSchema = closed({
  component: text('Id of the component.'),
  host: text('Host that stores it.'),
  mirror: integer('Index of the replica that it belongs to.'),
  stripe: integer('Index of its stripe in that replica. A stripe that moves has two components.'),
  state: field(
    Type.Enum(['active', 'absent', 'stale', 'resyncing', 'degraded']),
    'Only an `active` component is reachable and in sync.',
  ),
  device: textOrNull('Device that stores it; null if the host has only one.'),
});

export const UnreadableDiskSchema = closed({
  disk: text('Name of the disk.'),
  bytes: integer('Bytes of it that no replica can read.'),
});

export const ObjectViewSchema = closed({
  object: text('Id of the object.'),
  vm: text('Id of its VM.'),
  kind: field(
    Type.Enum(['namespace', 'disk']),
    "A `namespace` object holds a VM's definition, lock and metadata.",
  ),
  name: text('Name of the disk, or of the VM for a namespace object.'),
  sizeBytes: integer('Size of the disk.'),
  policy: field(StoragePolicySchema, 'Its storage policy.'),
  accessible: field(Accessibility, 'Whether the answering host can use it.'),
  components: field(Type.Array(ComponentSchema), 'The current layout.'),
  next: field(Type.Array(ComponentSchema), 'The target layout while the disk is restriped.'),
  retired: Type.Optional(
    objects(
      'Replaced components, which are kept until the disk is healthy and they are reachable.',
      {
        component: ComponentSchema.properties.component,
        host: ComponentSchema.properties.host,
        stripe: integer('Index of its stripe.'),
        device: ComponentSchema.properties.device,
        reachable: field(Type.Boolean(), 'Whether it can be read now.'),
        partial: Type.Optional(field(Type.Boolean(), 'It was a partial replica.')),
      },
    ),
  ),
  partials: Type.Optional(
    objects('Partial replicas, which hold only what an absent replica misses.', {
      component: ComponentSchema.properties.component,
      host: ComponentSchema.properties.host,
      stripe: integer('Index of its stripe.'),
      device: ComponentSchema.properties.device,
      baseHost: text('Host of the replica whose missed writes it holds.'),
      state: field(
        Type.Enum(['active', 'incomplete', 'refused', 'absent', 'degraded']),
        'Only an `active` one is reachable and has all of them. A `refused` one cannot be merged, so only a recovery reads it.',
      ),
    }),
  ),
  voters: texts('Hosts that vote on its record.'),
  nextVoters: texts('The new voters while they are being changed.'),
  homeVoters: Type.Optional(
    texts('The voters to which its votes return. Absent: they have not retreated.'),
  ),
  votes: objects('The state of each voter.', {
    host: text('Name of the host.'),
    role: field(Type.Enum(['data', 'witness']), 'A `witness` votes and stores no replica.'),
    state: field(Type.Enum(['reachable', 'absent', 'degraded']), 'Whether it can vote.'),
  }),
  inSync: texts('The in-sync set.'),
  resync: objectOrNull('Progress of a running resync.', {
    bytesDone: integer('Bytes copied.'),
    bytesLeft: integer('Bytes still to copy.'),
    bytesPerSecond: integer('Current rate.'),
    secondsLeft: integerOrNull('Estimated time left.'),
    isEstimating: Type.Optional(
      field(Type.Boolean(), 'What is left is not known yet, and `bytesLeft` is 0.'),
    ),
  }),
  unreadableBytes: integer('Bytes that no replica can read.'),
  unreadableRanges: objects(
    'Where they are. If they are in more than 128 places, a range may include good blocks.',
    {
      offset: integer("Offset in the object, in bytes. That of a layer is not the guest's."),
      length: integer('Bytes.'),
    },
  ),
  unreadableInGuest: optional(
    closed({
      disk: text("Name of the guest's disk."),
      ranges: objects('Empty if they are not known.', {
        offset: integer('Offset on that disk, in bytes.'),
        length: integer('Bytes.'),
      }),
      isUnderSnapshot: field(
        Type.Boolean(),
        'The guest may have written good data there since a snapshot.',
      ),
    }),
    'Where the guest meets the unreadable blocks.',
  ),
  acceptingFrom: optional(
    Type.String(),
    'The host from whose replica the unreadable blocks are being accepted.',
  ),
  problems: texts('Why it does not comply with its policy, or has lost data; otherwise empty.'),
});

export const ObjectInfoSchema = closed({
  ...ObjectViewSchema.properties,
  vmName: text('Name of its VM.'),
  label: text('`namespace`, or the name of the disk. `VM/LABEL` names the object.'),
});
