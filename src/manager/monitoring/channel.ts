// A channel of notifications, such as webhooks or e-mail. It keeps its receivers in the cluster settings, and queues
// this host's events for those that select them. Notifications need neither a master nor a quorum.

import { HoldfastError } from '../../model/errors.ts';
import type { ClusterEvent } from '../../model/events.ts';
import { assertSelectors, maxReceivers, selects } from '../../model/monitoring/webhook.ts';
import type { SettingValues, SettingWrite } from '../../model/settings/settings.ts';
import { capitalised } from '../../model/text/state-words.ts';
import type { HostContext } from '../context/host.ts';
import { type Delivery, DeliveryQueue, type DeliveryStatus } from './delivery-queue.ts';

/** The name of a channel's setting, command and group of events. */
type ChannelKind = 'webhook' | 'email';

interface ChannelDefinition<Kind extends ChannelKind, Item> {
  readonly kind: Kind;
  /** What messages call a receiver. */
  readonly noun: string;
  readonly itemOf: (name: string, event: ClusterEvent) => Item;
  readonly deliveryTo: (name: string, receiver: SettingValues[Kind]) => Delivery<Item>;
}

const idle: DeliveryStatus = { queued: 0, delivered: 0, failed: 0, dropped: 0, lastError: null };

export class Channel<Kind extends ChannelKind, Item> {
  readonly #context: HostContext;
  readonly #definition: ChannelDefinition<Kind, Item>;
  readonly #queues = new Map<
    string,
    { readonly receiver: SettingValues[Kind]; readonly queue: DeliveryQueue<Item> }
  >();

  constructor(context: HostContext, definition: ChannelDefinition<Kind, Item>) {
    this.#context = context;
    this.#definition = definition;
    this.#followSettings();
    context.settings.onChange(() => this.#followSettings());
    context.events.onEvent((event) => this.#enqueue(event));
  }

  receivers(): [name: string, receiver: SettingValues[Kind]][] {
    return [...this.#context.settings.all(this.#definition.kind)].sort(([a], [b]) =>
      a < b ? -1 : 1,
    );
  }

  find(name: string): SettingValues[Kind] {
    const { kind, noun } = this.#definition;
    const receiver = this.#context.settings.get(kind, name);
    if (receiver !== null) return receiver;
    throw new HoldfastError('unknown-object', `There is no ${noun} ${name}`, {
      hint: `\`holdfast ${kind} list\` shows them.`,
    });
  }

  queue(name: string): DeliveryQueue<Item> | undefined {
    return this.#queues.get(name)?.queue;
  }

  status(name: string): DeliveryStatus {
    return this.queue(name)?.status() ?? idle;
  }

  /** Rejects with `name-in-use`, `bad-request`. */
  async create(name: string, receiver: SettingValues[Kind]): Promise<SettingWrite> {
    const { settings } = this.#context;
    const { kind, noun } = this.#definition;
    assertSelectors(receiver.events);
    return this.#save(name, 'created', () => {
      if (settings.get(kind, name) !== null) {
        throw new HoldfastError('name-in-use', `${capitalised(noun)} ${name} already exists`, {
          hint: `To change it, remove it first: \`holdfast ${kind} remove ${name}\`.`,
        });
      }
      if (settings.all(kind).size >= maxReceivers) {
        throw new HoldfastError('bad-request', `A cluster has at most ${maxReceivers} ${noun}s`);
      }
      return receiver;
    });
  }

  async remove(name: string): Promise<SettingWrite> {
    this.find(name);
    return this.#save(name, 'removed', () => null);
  }

  async #save(
    name: string,
    done: 'created' | 'removed',
    changed: () => SettingValues[Kind] | null,
  ): Promise<SettingWrite> {
    const { kind, noun } = this.#definition;
    const written = await this.#context.settings.change(kind, changed, name);
    this.#followSettings(); // the settings call their listeners later
    this.#context.events.emit(`${kind}.${done}`, `${capitalised(noun)} ${name} was ${done}`);
    return written;
  }

  /** A receiver that was removed or replaced loses its queue. */
  #followSettings(): void {
    const { settings, jobs, log } = this.#context;
    const { kind, noun, deliveryTo } = this.#definition;
    const wanted = settings.all(kind);
    for (const [name, { receiver, queue }] of this.#queues) {
      if (JSON.stringify(wanted.get(name)) === JSON.stringify(receiver)) continue;
      queue.stop();
      this.#queues.delete(name);
    }
    for (const [name, receiver] of wanted) {
      if (this.#queues.has(name)) continue;
      const queue = new DeliveryQueue(jobs, deliveryTo(name, receiver), (error) =>
        log.warn(`cannot deliver to ${noun} ${name}: ${error}`),
      );
      this.#queues.set(name, { receiver, queue });
    }
  }

  #enqueue(event: ClusterEvent): void {
    for (const [name, { receiver, queue }] of this.#queues) {
      if (receiver.events.some((selector) => selects(selector, event.type)))
        queue.add(this.#definition.itemOf(name, event));
    }
  }
}
