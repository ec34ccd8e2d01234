// Routes for webhooks.

import {
  WebhookCreationSchema,
  WebhookParamsSchema,
  WebhookRemovalSchema,
  WebhookRequestSchema,
  WebhookSchema,
  WebhookTestSchema,
} from '../../../schema/monitoring/webhooks.ts';
import type { RouteTable } from '../route.ts';

export const webhookRoutes = {
  'GET /v1/webhooks': {
    role: 'admin',
    summary: 'List the webhooks.',
    reply: [WebhookSchema],
  },
  'POST /v1/webhooks': {
    role: 'admin',
    summary: 'Create a webhook.',
    body: WebhookRequestSchema,
    status: 201,
    reply: WebhookCreationSchema,
    isReplayable: true,
  },
  'POST /v1/webhooks/:webhook/test': {
    role: 'admin',
    summary: 'Post a test message to a webhook from this host.',
    params: WebhookParamsSchema,
    reply: WebhookTestSchema,
  },
  'DELETE /v1/webhooks/:webhook': {
    role: 'admin',
    summary: 'Remove a webhook, and discard its queued events.',
    params: WebhookParamsSchema,
    reply: WebhookRemovalSchema,
  },
} satisfies RouteTable;
