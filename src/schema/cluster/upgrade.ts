// Schema of the state of a rolling upgrade.

import { Type } from 'typebox';
import {
  ActionSchema,
  boolean,
  closed,
  field,
  forCluster,
  type Infer,
  integer,
  integerOrNull,
  objects,
  text,
  textOrNull,
  texts,
} from '../common.ts';

const ConversionSchema = closed({
  disksConverted: integer('Disks whose replicas all have format 2.'),
  disksLeft: integer('Disks that are still to be converted.'),
  bytesConverted: integer('Total size of the converted disks.'),
  bytesLeft: integer('Total size of the disks that are left.'),
  obstacles: objects('What holds disks up. The other disks that are left wait for their turn.', {
    reason: field(
      Type.Enum(['away', 'out-of-sync', 'resyncing', 'device-full', 'inaccessible', 'damaged']),
      'A replica is `away`, `out-of-sync` or `resyncing`, or its device is full; or the disk has no quorum, or is lost as a whole.',
    ),
    host: textOrNull('The host of that replica.'),
    device: textOrNull('The device that is full.'),
    disks: texts('The disks, as `VM/DISK`.'),
    text: text('The reason and the first disks, as a sentence.'),
    fix: text('What the operator should do.'),
    actions: field(Type.Array(ActionSchema), 'The commands of `fix`, as requests.'),
  }),
});

export const UpgradeStatusSchema = closed({
  state: field(
    Type.Enum(['waiting', 'ready', 'finishing', 'complete']),
    '`waiting` for a host; `ready` to finish; `finishing` until every host has recorded the level; `complete`.',
  ),
  level: integer("The cluster's feature level."),
  supportedLevel: integer('The highest level that the answering host supports.'),
  hosts: objects('All hosts.', {
    name: text('Name of the host.'),
    reachable: boolean('Whether it answers.'),
    version: textOrNull('Its release of Holdfast.'),
    supportedLevel: integerOrNull('The highest level that it supports.'),
    level: integerOrNull('The level that it has recorded.'),
    blocker: textOrNull('Why it holds up the upgrade.'),
  }),
  nextStep: textOrNull('What the operator should do next.'),
  conversion: forCluster(field(ConversionSchema, 'The conversion of disks to format 2.')),
});

export type UpgradeReply = Infer<typeof UpgradeStatusSchema>;
export type UpgradeHost = UpgradeReply['hosts'][number];
export type ConversionReply = Infer<typeof ConversionSchema>;
