// Client calls for webhooks.

import type {
  WebhookCreationReply,
  WebhookRemovalReply,
  WebhookReply,
  WebhookRequestBody,
  WebhookTestReply,
} from '../../../schema/monitoring/webhooks.ts';
import type { ApiClient } from '../client.ts';

const pathOf = (name: string): string => `/v1/webhooks/${encodeURIComponent(name)}`;

export function listWebhooks(client: ApiClient): Promise<readonly WebhookReply[]> {
  return client.ask('/v1/webhooks');
}

export function createWebhook(
  client: ApiClient,
  body: WebhookRequestBody,
): Promise<WebhookCreationReply> {
  return client.command('POST', '/v1/webhooks', body);
}

export function testWebhook(client: ApiClient, name: string): Promise<WebhookTestReply> {
  return client.command('POST', `${pathOf(name)}/test`, {});
}

export function removeWebhook(client: ApiClient, name: string): Promise<WebhookRemovalReply> {
  return client.command('DELETE', pathOf(name), null);
}
