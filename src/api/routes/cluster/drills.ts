// Routes for drills.

import {
  DrillListSchema,
  DrillPlanSchema,
  DrillReportSchema,
  DrillRequestSchema,
  DrillSubjectSchema,
} from '../../../schema/cluster/drills.ts';
import type { RouteTable } from '../route.ts';

export const drillRoutes = {
  'GET /v1/drills': {
    role: 'viewer',
    summary: 'List the drills, with their reports.',
    reply: DrillListSchema,
  },
  'GET /v1/drills/plan': {
    role: 'admin',
    summary: 'Show which guests a drill would kill, and whether it would be refused.',
    query: DrillSubjectSchema,
    reply: DrillPlanSchema,
  },
  'POST /v1/drills': {
    role: 'admin',
    summary: 'Start a drill, which kills guests and measures their failover.',
    details:
      'The task succeeds when it has a report, whose `outcome` says whether the drill has passed.',
    body: DrillRequestSchema,
    taskResult: DrillReportSchema,
  },
} satisfies RouteTable;
