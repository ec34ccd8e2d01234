// Routes that test standby VMs, and move VMs between clusters.

import {
  DemoteRequestSchema,
  OutcomesSchema,
  PlanRequestSchema,
  PromoteRequestSchema,
  PromotionPlansSchema,
  StandbyTestRequestSchema,
} from '../../../schema/standby/promotion.ts';
import type { RouteTable } from '../route.ts';

const task = {
  role: 'admin',
  details:
    'The reply is the task that does it. It also succeeds if some VMs fail. Its result is `{vms}`, with `{vm, name, backup, createdAt, elapsedMs, error, notes}` for each.',
  taskResult: OutcomesSchema,
} as const;

export const promotionRoutes = {
  'POST /v1/standbys/test': {
    ...task,
    summary: 'Boot temporary copies of standby VMs, cut off from their networks.',
    body: StandbyTestRequestSchema,
  },
  'POST /v1/standbys/plan': {
    role: 'admin',
    summary: 'Say what a promotion of standby VMs would lose, and whether it must be forced.',
    operationId: 'planPromotion',
    body: PlanRequestSchema,
    reply: PromotionPlansSchema,
    audit: 'none',
  },
  'POST /v1/standbys/promote': {
    ...task,
    summary: 'Promote standby VMs to ordinary ones, and start them in order.',
    operationId: 'promoteStandbys',
    body: PromoteRequestSchema,
  },
  'POST /v1/standbys/demote': {
    ...task,
    summary: 'Demote VMs to standby VMs, after a shutdown and a last backup.',
    operationId: 'demoteVms',
    body: DemoteRequestSchema,
  },
} satisfies RouteTable;
