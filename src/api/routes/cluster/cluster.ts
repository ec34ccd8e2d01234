// Routes for the cluster as a whole, and its upgrade.

import { ClusterStatusSchema, VmRecoverySchema } from '../../../schema/cluster/cluster.ts';
import { UpgradeStatusSchema } from '../../../schema/cluster/upgrade.ts';
import type { RouteTable } from '../route.ts';

export const clusterRoutes = {
  'GET /v1/cluster': {
    role: 'viewer',
    members: 'filtered',
    summary: 'Get the status of the cluster.',
    reply: ClusterStatusSchema,
  },
  'GET /v1/recoveries': {
    role: 'viewer',
    summary: 'List the timelines of recent failovers. Ask the master.',
    reply: [VmRecoverySchema],
  },
  'GET /v1/cluster/upgrade': {
    role: 'viewer',
    members: 'filtered',
    summary: 'Get the state of a rolling upgrade.',
    reply: UpgradeStatusSchema,
  },
  'POST /v1/cluster/upgrade/finish': {
    role: 'admin',
    summary: 'Raise the feature level. This cannot be undone.',
    reply: UpgradeStatusSchema,
  },
} satisfies RouteTable;
