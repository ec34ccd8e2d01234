// The webhook channel: every host posts each event that it has seen itself.

import type { SettingValues, SettingWrite } from '../../model/settings/settings.ts';
import type { Attempt } from '../../ports/notifications.ts';
import type {
  WebhookReply,
  WebhookRequestBody,
  WebhookTestReply,
} from '../../schema/monitoring/webhooks.ts';
import type { HostContext } from '../context/host.ts';
import { Channel } from './channel.ts';

type Webhook = SettingValues['webhook'];

export const maxQueuedEvents = 1000;
export const retryDelaysMs = [1000, 2000, 4000, 8000, 16_000, 32_000, 60_000, 60_000, 60_000];

export class Webhooks {
  readonly #context: HostContext;
  readonly #channel: Channel<'webhook', string>;
  readonly #startedAt: number;
  #sequence = 0;

  constructor(context: HostContext) {
    this.#context = context;
    this.#startedAt = Math.round(context.clock.wallTime());
    this.#channel = new Channel<'webhook', string>(context, {
      kind: 'webhook',
      noun: 'webhook',
      itemOf: (name, event) => this.#payload(name, event),
      deliveryTo: (_name, { url }) => ({
        maxQueued: maxQueuedEvents,
        retryDelaysMs,
        attempt: ([json = '']) => this.#attempt(url, json),
      }),
    });
  }

  list(): WebhookReply[] {
    return this.#channel.receivers().map(([name, one]) => this.#info(name, one));
  }

  /** `url` must be normalised. Rejects with `name-in-use`, `bad-request`. */
  async create({ name, url, events }: WebhookRequestBody): Promise<WebhookReply & SettingWrite> {
    const { clock } = this.#context;
    const webhook = { url, events: [...new Set(events)], createdAt: Math.round(clock.wallTime()) };
    const written = await this.#channel.create(name, webhook);
    return { ...this.#info(name, webhook), ...written };
  }

  remove(name: string): Promise<SettingWrite> {
    return this.#channel.remove(name);
  }

  /** Posts a test message once, ahead of the queue. */
  async test(name: string): Promise<WebhookTestReply> {
    const { self, clock } = this.#context;
    const { url } = this.#channel.find(name);
    const text = `This is a test of webhook ${name} from ${self}`;
    const event = { at: clock.wallTime(), host: self, type: 'webhook.test', text };
    const { error } = await this.#attempt(url, this.#payload(name, event));
    return { from: self, delivered: error === null, error };
  }

  #info(name: string, { url, events, createdAt }: Webhook): WebhookReply {
    const [, scheme = '', host = ''] = /^(\w+:\/\/)(?:[^/]*@)?([^/]*)/.exec(url) ?? [];
    const status = this.#channel.status(name);
    return { name, origin: scheme + host, events, createdAt, ...status };
  }

  #payload(webhook: string, event: { readonly at: number }): string {
    const { self, cluster } = this.#context;
    const id = `${self}-${this.#startedAt}-${++this.#sequence}`;
    return JSON.stringify({ ...event, at: Math.round(event.at), id, cluster, webhook });
  }

  async #attempt(url: string, json: string): Promise<Attempt> {
    const sender = this.#context.webhookSender;
    if (sender === undefined)
      return { error: 'this host cannot send requests', isRetryable: false };
    try {
      const status = await sender.post(url, json);
      if (status >= 200 && status < 300) return { error: null, isRetryable: false };
      const isRetryable = status >= 500 || status === 408 || status === 429;
      return { error: `HTTP status ${status}`, isRetryable };
    } catch (error) {
      return { error: (error as Error).message, isRetryable: true };
    }
  }
}
