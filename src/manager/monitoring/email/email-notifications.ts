// The e-mail channel. People read it, so events are collected into few mails: hosts hand theirs to the HA master, which
// sends them together. A host sends its own mail if it has no master, or while the master cannot get its mail out.

import type { EmailNotification } from '../../../model/monitoring/email.ts';
import type { SettingWrite } from '../../../model/settings/settings.ts';
import { type TypedPeer, typedPeer } from '../../../peer/typed-peer.ts';
import { within } from '../../../ports/clock.ts';
import type { Attempt, Mail } from '../../../ports/notifications.ts';
import type { ProblemReply } from '../../../schema/cluster/cluster.ts';
import type { EmailReply, EmailRequestBody } from '../../../schema/monitoring/email.ts';
import type { WebhookTestReply } from '../../../schema/monitoring/webhooks.ts';
import type { HostContext } from '../../context/host.ts';
import { Channel } from '../channel.ts';
import type { Delivery } from '../delivery-queue.ts';
import { digestOf, type MailedEvent } from './digest.ts';
import type { EmailMessages } from './messages.ts';
import { notificationOf } from './request.ts';

/** The master waits for the others' events, and they for the end of an election. */
const collectMs = { master: 30_000, other: 15_000 };
const mailIntervalMs = 5 * 60_000;
/** About an hour, which outlasts greylisting, and the failover of a mail server. */
const retryDelaysMs = [0.5, 1, 2, 5, 5, 15, 15, 15].map((minutes) => minutes * 60_000);
const maxQueued = 10_000;
/** A larger message could hold up the heartbeats behind it. */
const maxRelayedEvents = 1000;
const relayTimeoutMs = 5000;
/** A mail leaves without the problems rather than not at all. */
const statusTimeoutMs = 10_000;

export class EmailNotifications {
  readonly #context: HostContext;
  readonly #peer: TypedPeer<EmailMessages>;
  readonly #channel: Channel<'email', MailedEvent>;
  readonly #problems: () => Promise<readonly ProblemReply[]>;

  constructor(context: HostContext, problems: () => Promise<readonly ProblemReply[]>) {
    this.#context = context;
    this.#problems = problems;
    this.#peer = typedPeer<EmailMessages>(context.peer);
    this.#channel = new Channel<'email', MailedEvent>(context, {
      kind: 'email',
      noun: 'e-mail notification',
      itemOf: (_name, { at, host, type, text, details }) => ({
        at,
        host,
        type,
        text,
        about: details?.['host'] ?? null,
      }),
      deliveryTo: (name, notification) => this.#deliveryTo(name, notification),
    });
    this.#peer.serve('email.relay', ({ name, events }) => ({
      isQueued: this.#accept(name, events),
    }));
  }

  list(): EmailReply[] {
    return this.#channel.receivers().map(([name, one]) => this.#info(name, one));
  }

  async create(request: EmailRequestBody): Promise<EmailReply & SettingWrite> {
    const { clock } = this.#context;
    const notification = notificationOf(request, Math.round(clock.wallTime()));
    const written = await this.#channel.create(request.name, notification);
    return { ...this.#info(request.name, notification), ...written };
  }

  remove(name: string): Promise<SettingWrite> {
    return this.#channel.remove(name);
  }

  /** Sends a test message once, from this host and ahead of the queue. */
  async test(name: string): Promise<WebhookTestReply> {
    const { self, cluster } = this.#context;
    const { error } = await this.#send(this.#channel.find(name), {
      subject: `[${cluster}] Test of e-mail notification ${name}`,
      text: `Host ${self} of Holdfast cluster ${cluster} can send mail to you.\n`,
    });
    return { from: self, delivered: error === null, error };
  }

  #info(name: string, { server, from, to, events, createdAt }: EmailNotification): EmailReply {
    const { host, port, security, login } = server;
    const hasLogin = login !== undefined;
    const status = this.#channel.status(name);
    return { name, server: host, port, security, hasLogin, from, to, events, createdAt, ...status };
  }

  #deliveryTo(name: string, notification: EmailNotification): Delivery<MailedEvent> {
    const { clock, cluster, ha, self } = this.#context;
    let nextMailAtMs = Number.NEGATIVE_INFINITY;
    return {
      maxQueued,
      retryDelaysMs,
      batchDueAtMs: (sinceMs) =>
        Math.max(sinceMs + collectMs[ha.master() === self ? 'master' : 'other'], nextMailAtMs),
      attempt: async (events) => {
        if (await this.#relay(name, events)) return { error: null, isRetryable: false };
        nextMailAtMs = clock.now() + mailIntervalMs;
        const problems = await within(
          clock,
          statusTimeoutMs,
          this.#problems().catch(() => []),
        );
        return this.#send(notification, digestOf(cluster, events, problems ?? []));
      },
    };
  }

  /** Whether the master has taken the events. If its answer is lost, they are mailed twice. */
  async #relay(name: string, events: readonly MailedEvent[]): Promise<boolean> {
    const master = this.#context.ha.master();
    if (master === null || master === this.#context.self || events.length > maxRelayedEvents)
      return false;
    return this.#peer.ask(master, 'email.relay', { name, events }, relayTimeoutMs).then(
      ({ isQueued }) => isQueued,
      () => false,
    );
  }

  #accept(name: string, events: readonly MailedEvent[]): boolean {
    const queue = this.#channel.queue(name);
    if (queue === undefined || queue.isRetrying) return false;
    for (const event of events) queue.add(event);
    return true;
  }

  async #send(
    { server, from, to }: EmailNotification,
    content: Pick<Mail, 'subject' | 'text'>,
  ): Promise<Attempt> {
    const sender = this.#context.mailSender;
    if (sender === undefined) return { error: 'this host cannot send mail', isRetryable: false };
    return sender.send(server, { from, to, ...content });
  }
}
