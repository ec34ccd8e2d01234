// Routes for e-mail notifications.

import {
  EmailCreationSchema,
  EmailParamsSchema,
  EmailRequestSchema,
  EmailSchema,
} from '../../../schema/monitoring/email.ts';
import { WebhookRemovalSchema, WebhookTestSchema } from '../../../schema/monitoring/webhooks.ts';
import type { RouteTable } from '../route.ts';

export const emailRoutes = {
  'GET /v1/email-notifications': {
    role: 'admin',
    summary: 'List the e-mail notifications.',
    details: 'An event that this host has handed to the HA master counts as delivered here.',
    reply: [EmailSchema],
  },
  'POST /v1/email-notifications': {
    role: 'admin',
    summary: 'Create an e-mail notification.',
    body: EmailRequestSchema,
    maxBodyBytes: 32 * 1024,
    secretBody:
      'a `name` of lower-case letters, digits and hyphens, `server`, `from`, a list `to` of 1 to 32 addresses, and optionally `port` (1 to 65535), `security` (starttls, tls or none), `ca`, `username`, `password` and a list `events`',
    status: 201,
    reply: EmailCreationSchema,
    isReplayable: true,
  },
  'POST /v1/email-notifications/:notification/test': {
    role: 'admin',
    summary: 'Test an e-mail notification, with a message from this host.',
    params: EmailParamsSchema,
    reply: WebhookTestSchema,
  },
  'DELETE /v1/email-notifications/:notification': {
    role: 'admin',
    summary: 'Remove an e-mail notification, and discard its queued events.',
    params: EmailParamsSchema,
    reply: WebhookRemovalSchema,
  },
} satisfies RouteTable;
