// Routes for disarming and arming HA, its timing profile, the grace for daemons, the second path for storage,
// the retreat of votes, and the preferred site.

import {
  DisarmRequestSchema,
  GraceRequestSchema,
  HaChangeSchema,
  HaStatusSchema,
  PreferredSiteRequestSchema,
  SecondPathRequestSchema,
  TimingRequestSchema,
  VoteRetreatRequestSchema,
} from '../../../schema/cluster/ha.ts';
import type { RouteTable } from '../route.ts';

export const haRoutes = {
  'GET /v1/ha': {
    role: 'viewer',
    summary: 'Get whether HA is armed, and its wait list.',
    reply: HaStatusSchema,
  },
  'POST /v1/ha/disarm': {
    role: 'admin',
    summary: 'Stop HA from restarting and moving VMs by itself.',
    body: DisarmRequestSchema,
    reply: HaChangeSchema,
    auditAs: 'disarm HA',
  },
  'POST /v1/ha/arm': {
    role: 'admin',
    summary: 'Arm HA. It restarts the protected VMs that have failed meanwhile.',
    reply: HaChangeSchema,
  },
  'PUT /v1/ha/timing': {
    role: 'admin',
    summary: "Set the cluster's timing profile.",
    body: TimingRequestSchema,
    reply: HaChangeSchema,
  },
  'PUT /v1/ha/grace': {
    role: 'admin',
    summary: 'Set how long HA waits for a silent daemon.',
    body: GraceRequestSchema,
    reply: HaChangeSchema,
  },
  'PUT /v1/ha/second-path': {
    role: 'admin',
    summary: 'Set whether storage traffic may take the HA network.',
    body: SecondPathRequestSchema,
    reply: HaChangeSchema,
  },
  'PUT /v1/ha/vote-retreat': {
    role: 'admin',
    summary: 'Set whether votes retreat from absent hosts.',
    body: VoteRetreatRequestSchema,
    reply: HaChangeSchema,
  },
  'PUT /v1/ha/preferred-site': {
    role: 'admin',
    summary: 'Set the site at which VMs gather when the link between sites is lost.',
    body: PreferredSiteRequestSchema,
    reply: HaChangeSchema,
    auditAs: 'set the preferred site',
  },
} satisfies RouteTable;
