// Schemas of webhooks.

import { Type } from 'typebox';
import { maxWebhookUrlLength } from '../../model/monitoring/webhook.ts';
import {
  boolean,
  closed,
  field,
  type Infer,
  integer,
  Name,
  number,
  text,
  textOrNull,
  texts,
  written,
} from '../common.ts';

export const EventSelectors = Type.Array(
  Type.String({ maxLength: 64, description: 'an event type' }),
  {
    minItems: 1,
    maxItems: 128,
    description: 'a list of 1 to 128 event types',
  },
);

export const WebhookParamsSchema = closed({ webhook: Name });

export const WebhookRequestSchema = closed({
  name: field(Name, 'The name of the webhook.'),
  // The route checks the rest, because a validation error would repeat the value.
  url: field(
    Type.String({ description: 'a URL' }),
    `An http or https URL of at most ${maxWebhookUrlLength} characters. It is never shown again.`,
  ),
  events: field(EventSelectors, 'Event types, groups such as `failover.*`, or `*` for all.'),
});

/** What the receivers of every channel have. */
export const deliveries = {
  events: texts('The events that it gets.'),
  createdAt: number('In Unix milliseconds.'),
  queued: integer('Events that wait for delivery on the answering host.'),
  delivered: integer('Events that this host has delivered since its daemon started.'),
  failed: integer('Events that the receiver refused, or that ran out of attempts.'),
  dropped: integer('Events that were pushed out of a full queue.'),
  lastError: textOrNull('Why the last attempt failed; null if it succeeded.'),
};

const webhook = {
  name: text('The name of the webhook.'),
  origin: text('Scheme, host and port of its URL.'),
  ...deliveries,
};

export const WebhookSchema = closed(webhook);
export const WebhookCreationSchema = closed({ ...webhook, ...written });
export const WebhookRemovalSchema = closed(written);
export const WebhookTestSchema = closed({
  from: text('The host that sent the message.'),
  delivered: boolean('Whether the receiver accepted it.'),
  error: textOrNull('Why it did not.'),
});

export type WebhookRequestBody = Infer<typeof WebhookRequestSchema>;
export type WebhookReply = Infer<typeof WebhookSchema>;
export type WebhookTestReply = Infer<typeof WebhookTestSchema>;
