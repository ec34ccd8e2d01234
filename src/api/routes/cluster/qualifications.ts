// Routes for qualifications.

import {
  QualificationListSchema,
  QualificationParamsSchema,
  QualificationRequestSchema,
  QualificationSchema,
  QualificationSummarySchema,
} from '../../../schema/cluster/qualification.ts';
import { closed, written } from '../../../schema/common.ts';
import type { RouteTable } from '../route.ts';

export const qualificationRoutes = {
  'GET /v1/qualifications': {
    role: 'viewer',
    summary: 'List the qualifications of the cluster.',
    reply: QualificationListSchema,
  },
  'GET /v1/qualifications/:id': {
    role: 'viewer',
    summary: 'Get the report of a qualification, also while it runs.',
    params: QualificationParamsSchema,
    reply: QualificationSchema,
  },
  'GET /v1/qualifications/:id/page': {
    role: 'viewer',
    summary: 'Download the report of a qualification as a page with plots.',
    params: QualificationParamsSchema,
    reply: '`text/html`',
  },
  'POST /v1/qualifications': {
    role: 'admin',
    summary: 'Start a qualification, which tests the hardware of the cluster.',
    details:
      'The task succeeds when it has a report, whose `outcome` says whether the cluster has passed.',
    body: QualificationRequestSchema,
    taskResult: QualificationSummarySchema,
  },
  'POST /v1/hosts/:host/devices/:device/accept': {
    role: 'admin',
    summary: 'Accept a device that has lost flushed writes in a power test.',
    details: 'Its warning ends, until it loses writes in another test.',
    reply: closed(written),
  },
} satisfies RouteTable;
