// What the API says about the cluster's feature level.

import { type Static, Type } from 'typebox';
import { closed, type DeepReadonly } from './vm.ts';

const LevelOrNull = Type.Union([Type.Integer(), Type.Null()]);
const TextOrNull = Type.Union([Type.String(), Type.Null()]);

export const UpgradeStatusSchema = closed({
  state: Type.Enum(['waiting', 'ready', 'finishing', 'complete']),
  level: Type.Integer(),
  supportedLevel: Type.Integer(),
  hosts: Type.Array(
    closed({
      name: Type.String(),
      reachable: Type.Boolean(),
      version: TextOrNull,
      supportedLevel: LevelOrNull,
      level: LevelOrNull,
      blocker: TextOrNull,
    }),
  ),
  nextStep: TextOrNull,
});

export type UpgradeReply = DeepReadonly<Static<typeof UpgradeStatusSchema>>;
