// Schemas of disarming and arming HA, of its timing profile, of the grace for daemons, of the second path for storage,
// of the retreat of votes, and of the preferred site.

import { Type } from 'typebox';
import { maxDisarmMs } from '../../model/ha/disarm.ts';
import { maxGraceMs } from '../../model/ha/keeper.ts';
import { timingProfiles } from '../../model/settings/timing-profile.ts';
import {
  between,
  boolean,
  closed,
  field,
  type Infer,
  numberOrNull,
  optional,
  textOrNull,
  written,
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

const secondPath = boolean('Whether storage traffic takes the HA network when its own path fails.');

export const SecondPathRequestSchema = closed({ enabled: secondPath });

const voteRetreat = boolean('Whether votes retreat from hosts that are absent or about to stop.');

export const VoteRetreatRequestSchema = closed({ enabled: voteRetreat });

const preferredSite = textOrNull(
  'The site at which the VMs gather when the link to it is lost. Null: every site writes on.',
);

export const PreferredSiteRequestSchema = closed({ site: preferredSite });

const graceMs = field(
  between(0, maxGraceMs),
  'How long the other hosts wait, beyond the lease, for a silent daemon whose guests are intact. 0: they do not wait.',
);

export const GraceRequestSchema = closed({ graceMs });

const status = {
  armed: boolean('Whether HA restarts and moves VMs by itself.'),
  disarmedSince: numberOrNull('When it was disarmed, in Unix milliseconds.'),
  disarmedUntil: numberOrNull('When it arms itself; null without an expiry.'),
  timingProfile,
  secondPath,
  graceMs,
  voteRetreat,
  preferredSite,
  master: textOrNull('The HA master.'),
  waiting: ClusterStatusSchema.properties.waiting,
};

export const HaStatusSchema = closed(status);

export const HaChangeSchema = closed({
  ...status,
  ...written,
});

export type HaStatusReply = Infer<typeof HaStatusSchema>;
