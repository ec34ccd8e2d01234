// Handlers for webhooks.

import type { Manager } from '../../../manager/api.ts';
import { badField } from '../../../model/errors.ts';
import { maxWebhookUrlLength } from '../../../model/monitoring/webhook.ts';
import type { webhookRoutes } from '../../routes/monitoring/webhooks.ts';
import type { Handlers } from '../handlers.ts';

export function webhookHandlers(manager: Manager): Handlers<typeof webhookRoutes> {
  return {
    'GET /v1/webhooks': () => manager.webhooks.list(),
    'POST /v1/webhooks': ({ body }) =>
      manager.webhooks.create({ ...body, url: normalisedUrl(body.url) }),
    'POST /v1/webhooks/:webhook/test': ({ params }) => manager.webhooks.test(params.webhook),
    'DELETE /v1/webhooks/:webhook': ({ params }) => manager.webhooks.remove(params.webhook),
  };
}

/** The error does not repeat the text, which may hold a secret. */
function normalisedUrl(text: string): string {
  const href = URL.canParse(text) ? new URL(text).href : '';
  if (/^https?:/.test(href) && href.length <= maxWebhookUrlLength) return href;
  const expected = `an http or https URL of at most ${maxWebhookUrlLength} characters`;
  throw badField('url', `The URL of a webhook must be ${expected}`, '');
}
