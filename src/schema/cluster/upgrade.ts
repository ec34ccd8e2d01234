// Schema of the state of a rolling upgrade.

import { Type } from 'typebox';
import {
  boolean,
  closed,
  field,
  type Infer,
  integer,
  integerOrNull,
  objects,
  text,
  textOrNull,
} from '../common.ts';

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
});

export type UpgradeReply = Infer<typeof UpgradeStatusSchema>;
export type UpgradeHost = UpgradeReply['hosts'][number];
