// Routes for the rolling update of a cluster.

import {
  HostSoftwareSchema,
  UpdateOutputSchema,
  UpdatePlanSchema,
  UpdateRequestSchema,
  UpdateResumeSchema,
  UpdateStatusSchema,
} from '../../../schema/cluster/update.ts';
import type { RouteTable } from '../route.ts';

export const updateRoutes = {
  'GET /v1/cluster/update': {
    role: 'viewer',
    summary: 'Get the progress of the last cluster update.',
    reply: UpdateStatusSchema,
  },
  'POST /v1/cluster/update/plan': {
    role: 'viewer',
    summary: 'Show what a cluster update would do, and whether it would be refused.',
    operationId: 'planClusterUpdate',
    body: UpdateRequestSchema,
    reply: UpdatePlanSchema,
    audit: 'none',
  },
  'POST /v1/cluster/update': {
    role: 'admin',
    summary: 'Begin a cluster update, one host at a time.',
    details:
      'It goes on in the background. Each host runs its own script; no request can name one.',
    operationId: 'beginClusterUpdate',
    body: UpdateRequestSchema,
    reply: UpdateStatusSchema,
    supports: ['task'],
  },
  'POST /v1/cluster/update/pause': {
    role: 'admin',
    summary: 'Pause the cluster update.',
    details: 'A host whose script has begun finishes its turn.',
    reply: UpdateStatusSchema,
  },
  'POST /v1/cluster/update/resume': {
    role: 'admin',
    summary: 'Resume the cluster update, after a pause or a failure.',
    body: UpdateResumeSchema,
    reply: UpdateStatusSchema,
    supports: ['task'],
  },
  'POST /v1/cluster/update/cancel': {
    role: 'admin',
    summary: 'Cancel the cluster update.',
    details: 'A host whose script has begun finishes its turn.',
    reply: UpdateStatusSchema,
  },
  'GET /v1/cluster/software': {
    role: 'viewer',
    summary: 'List which hosts and guests run old code.',
    reply: [HostSoftwareSchema],
  },
  'GET /v1/hosts/:host/update-log': {
    role: 'admin',
    summary: "Get the output of a host's last update script.",
    reply: UpdateOutputSchema,
  },
} satisfies RouteTable;
