// Routes that manage webhooks.

import type { Manager } from '../../../manager/api.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { maxWebhookUrlLength } from '../../../model/monitoring/webhook.ts';
import { NothingSchema } from '../../../schema/common.ts';
import {
  type WebhookCreationReply,
  WebhookCreationSchema,
  WebhookParamsSchema,
  type WebhookRemovalReply,
  WebhookRemovalSchema,
  type WebhookReply,
  WebhookRequestSchema,
  WebhookSchema,
  type WebhookTestReply,
  WebhookTestSchema,
} from '../../../schema/monitoring/webhooks.ts';
import type { App } from '../app.ts';

export function addWebhookRoutes(app: App, manager: Manager): void {
  app.get(
    '/v1/webhooks',
    { schema: { summary: 'List the webhooks.', returns: [WebhookSchema] } },
    (): readonly WebhookReply[] => manager.webhooks.list(),
  );
  app.post(
    '/v1/webhooks',
    {
      schema: {
        summary: 'Create a webhook (status 201).',
        body: WebhookRequestSchema,
        returns: WebhookCreationSchema,
      },
    },
    async ({ body }, reply): Promise<WebhookCreationReply> => {
      const created = await manager.webhooks.create({ ...body, url: normalisedUrl(body.url) });
      reply.code(201);
      return created;
    },
  );
  app.post(
    '/v1/webhooks/:webhook/test',
    {
      schema: {
        summary: 'Post a test message to a webhook from this host.',
        params: WebhookParamsSchema,
        body: NothingSchema,
        returns: WebhookTestSchema,
      },
    },
    ({ params }): Promise<WebhookTestReply> => manager.webhooks.test(params.webhook),
  );
  app.delete(
    '/v1/webhooks/:webhook',
    {
      schema: {
        summary: 'Remove a webhook, and discard its queued events.',
        params: WebhookParamsSchema,
        returns: WebhookRemovalSchema,
      },
    },
    ({ params }): Promise<WebhookRemovalReply> => manager.webhooks.remove(params.webhook),
  );
}

/** The error does not repeat the text, which may hold a secret. */
function normalisedUrl(text: string): string {
  const href = URL.canParse(text) ? new URL(text).href : '';
  if (/^https?:/.test(href) && href.length <= maxWebhookUrlLength) return href;
  const expected = `an http or https URL of at most ${maxWebhookUrlLength} characters`;
  throw new HoldfastError('bad-request', `The URL of a webhook must be ${expected}`, { todo: '' });
}
