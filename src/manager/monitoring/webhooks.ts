// Keeps the webhooks in the cluster settings, and posts this host's events to those that select them. Every host posts
// what it has seen itself, so notifications need neither a master nor a quorum.

import { HoldfastError } from '../../model/errors.ts';
import type { ClusterEvent } from '../../model/events.ts';
import { assertSelectors, maxWebhooks, selects } from '../../model/monitoring/webhook.ts';
import type { SettingValues, SettingWrite } from '../../model/settings/settings.ts';
import type {
  WebhookReply,
  WebhookRequestBody,
  WebhookTestReply,
} from '../../schema/monitoring/webhooks.ts';
import type { HostContext } from '../context/host.ts';
import { type Attempt, DeliveryQueue, type DeliveryStatus } from './delivery-queue.ts';

type Webhook = SettingValues['webhook'];

const idle: DeliveryStatus = { queued: 0, delivered: 0, failed: 0, dropped: 0, lastError: null };

export class Webhooks {
  readonly #context: HostContext;
  readonly #queues = new Map<
    string,
    { readonly webhook: Webhook; readonly queue: DeliveryQueue }
  >();
  readonly #startedAt: number;
  #sequence = 0;

  constructor(context: HostContext) {
    this.#context = context;
    this.#startedAt = Math.round(context.clock.wallTime());
    this.#followSettings();
    context.onStop(context.settings.onChange(() => this.#followSettings()));
    context.onStop(context.events.onEvent((event) => this.#enqueue(event)));
    context.onStop(() => {
      for (const { queue } of this.#queues.values()) queue.stop();
    });
  }

  list(): WebhookReply[] {
    const all = [...this.#context.settings.all('webhook')];
    return all.sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, one]) => this.#info(name, one));
  }

  /** `url` must be normalised. Rejects with `name-in-use`, `bad-request`. */
  async create({ name, url, events }: WebhookRequestBody): Promise<WebhookReply & SettingWrite> {
    const { settings, upgrade, clock } = this.#context;
    upgrade.require('A webhook');
    assertSelectors(events);
    if (settings.get('webhook', name) !== null) {
      throw new HoldfastError('name-in-use', `There is already a webhook ${name}`, {
        todo: `To change it, remove it first: \`holdfast webhook remove ${name}\`.`,
      });
    }
    if (settings.all('webhook').size >= maxWebhooks) {
      const text = `A cluster has at most ${maxWebhooks} webhooks`;
      throw new HoldfastError('bad-request', text);
    }
    const webhook = { url, events: [...new Set(events)], createdAt: Math.round(clock.wallTime()) };
    const written = await settings.set('webhook', webhook, name);
    this.#followSettings(); // the settings call their listeners later
    this.#context.events.emit('webhook.created', `Webhook ${name} was created`);
    return { ...this.#info(name, webhook), ...written };
  }

  async remove(name: string): Promise<SettingWrite> {
    this.#find(name);
    const written = await this.#context.settings.set('webhook', null, name);
    this.#followSettings();
    this.#context.events.emit('webhook.removed', `Webhook ${name} was removed`);
    return written;
  }

  /** Posts a test message once, ahead of the queue. */
  async test(name: string): Promise<WebhookTestReply> {
    const { self, clock } = this.#context;
    const { url } = this.#find(name);
    const text = `This is a test of webhook ${name} from ${self}`;
    const event = { at: clock.wallTime(), host: self, type: 'webhook.test', text };
    const { error } = await this.#attempt(url, this.#payload(name, event));
    return { from: self, delivered: error === null, error };
  }

  #find(name: string): Webhook {
    const webhook = this.#context.settings.get('webhook', name);
    if (webhook !== null) return webhook;
    throw new HoldfastError('unknown-object', `There is no webhook ${name}`, {
      todo: '`holdfast webhook list` shows them.',
    });
  }

  #info(name: string, { url, events, createdAt }: Webhook): WebhookReply {
    const [, scheme = '', host = ''] = /^(\w+:\/\/)(?:[^/]*@)?([^/]*)/.exec(url) ?? [];
    const status = this.#queues.get(name)?.queue.status() ?? idle;
    return { name, origin: scheme + host, events, createdAt, ...status };
  }

  /** A webhook that was removed or replaced loses its queue. */
  #followSettings(): void {
    const { settings, clock, log } = this.#context;
    const wanted = settings.all('webhook');
    for (const [name, { webhook, queue }] of this.#queues) {
      if (JSON.stringify(wanted.get(name)) === JSON.stringify(webhook)) continue;
      queue.stop();
      this.#queues.delete(name);
    }
    for (const [name, webhook] of wanted) {
      if (this.#queues.has(name)) continue;
      const queue = new DeliveryQueue({
        clock,
        attempt: (json) => this.#attempt(webhook.url, json),
        onFailed: (error) => log.warn(`cannot deliver an event to webhook ${name}: ${error}`),
      });
      this.#queues.set(name, { webhook, queue });
    }
  }

  #enqueue(event: ClusterEvent): void {
    for (const [name, { webhook, queue }] of this.#queues) {
      if (webhook.events.some((selector) => selects(selector, event.type)))
        queue.add(this.#payload(name, event));
    }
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
