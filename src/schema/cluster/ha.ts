// Schemas of disarming and arming HA, and of its timing profile.

import { Type } from 'typebox';
import { maxDisarmMs } from '../../model/ha/disarm.ts';
import { timingProfiles } from '../../model/settings/timing-profile.ts';
import {
  between,
  boolean,
  closed,
  field,
  type Infer,
  nullable,
  optional,
  textOrNull,
  texts,
} from '../common.ts';
import { ClusterStatusSchema } from './cluster.ts';

export const DisarmRequestSchema = closed({
  forMs: optional(between(1, maxDisarmMs), 'HA arms itself after this time.', 'no expiry'),
});

const timingProfile = field(
  Type.Enum([...timingProfiles]),
  '`fast` restarts VMs sooner, and pauses guests after shorter stalls. `default`: the configured timings.',
);

export const TimingRequestSchema = closed({ profile: timingProfile });

const status = {
  armed: boolean('Whether HA restarts and moves VMs by itself.'),
  disarmedSince: field(nullable(Type.Number()), 'When it was disarmed, in Unix milliseconds.'),
  disarmedUntil: field(nullable(Type.Number()), 'When it arms itself; null without an expiry.'),
  timingProfile,
  master: textOrNull('The HA master.'),
  waiting: ClusterStatusSchema.properties.waiting,
};

export const HaStatusSchema = closed(status);

export const HaChangeSchema = closed({
  ...status,
  durableOn: texts('Hosts that have saved the change.'),
  pendingOn: texts('Hosts that have not. They get it when they are reached again.'),
});

export type HaStatusReply = Infer<typeof HaStatusSchema>;
