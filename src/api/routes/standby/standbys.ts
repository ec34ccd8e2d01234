// Routes for standby VMs, and for the tags that are followed.

import { Type } from 'typebox';
import {
  StandbyChangeSchema,
  StandbyRequestSchema,
  StandbySchema,
  StandbysAddedSchema,
  StandbyTagParamsSchema,
  StandbyTagSchema,
} from '../../../schema/standby/standbys.ts';
import type { RouteTable } from '../route.ts';

export const standbyRoutes = {
  'GET /v1/standbys': {
    role: 'viewer',
    summary: 'List the standby VMs, with the age of each.',
    reply: Type.Array(StandbySchema),
  },
  'POST /v1/standbys': {
    role: 'admin',
    summary: "Add standby VMs, which follow the backups of another cluster's VMs.",
    details: 'The reply is the task that makes the first copies.',
    body: StandbyRequestSchema,
    taskResult: StandbysAddedSchema,
  },
  'GET /v1/standbys/:vm': {
    role: 'viewer',
    summary: 'Show a standby VM and its recovery points.',
    reply: StandbySchema,
  },
  'PATCH /v1/standbys/:vm': {
    role: 'admin',
    checks: { standby: 'skip' },
    summary: 'Change the standby settings of a VM.',
    details: 'A mapping is replaced as a whole, and applies from the next recovery point on.',
    body: StandbyChangeSchema,
    reply: StandbySchema,
  },
  'POST /v1/standbys/:vm/update': {
    role: 'operator',
    checks: { standby: 'skip' },
    summary: 'Apply the newest backup to a VM, which must be a standby VM.',
    operationId: 'applyNewestBackup',
    taskResult: StandbySchema,
  },
  'DELETE /v1/standbys/:vm': {
    role: 'admin',
    checks: { standby: 'skip' },
    summary: 'Remove a standby VM with its disks and recovery points.',
    auditAs: 'remove the standby copy of a VM',
  },
  'GET /v1/standby-tags': {
    role: 'viewer',
    summary: 'List the tags whose VMs get standby VMs.',
    reply: Type.Array(StandbyTagSchema),
  },
  'PATCH /v1/standby-tags/:tag': {
    role: 'admin',
    summary: 'Change the settings of a tag, and of its standby VMs.',
    params: StandbyTagParamsSchema,
    body: StandbyChangeSchema,
    reply: StandbyTagSchema,
  },
  'DELETE /v1/standby-tags/:tag': {
    role: 'admin',
    summary: 'Stop adding standby VMs for a tag. The existing ones stay.',
    params: StandbyTagParamsSchema,
  },
} satisfies RouteTable;
