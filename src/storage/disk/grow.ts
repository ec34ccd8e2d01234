// Grows an open disk in place: reserves the space on every replica that gets writes, commits the size to the record, and
// then reopens the components, which grow as they are opened. See docs/internals/protocols/disk-resize.md.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { ComponentId } from '../../model/ids.ts';
import { components, type DiskRecord, stripeSizeBytes } from '../../model/record.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import { pause } from '../../ports/clock.ts';
import type { ComponentMessages } from '../block/messages.ts';
import type { Replica } from '../mirror/replica.ts';
import { isTransient } from '../mirror/replica-errors.ts';
import { type DiskState, stopped } from './disk-state.ts';
import { type RecordChanges, RefusedError } from './record-changes.ts';
import { grown } from './record-steps.ts';

/** For how many component timeouts a silent replica is retried. That is long enough for its eviction. */
const maxTimeouts = 5;
const retryMs = 200;

/** No other layout change may be under way. */
export class DiskGrowth {
  readonly #state: DiskState;
  readonly #changes: RecordChanges;
  readonly #sizeBytes: number;
  readonly #reserved = new Set<ComponentId>();

  constructor(state: DiskState, changes: RecordChanges, sizeBytes: number) {
    this.#state = state;
    this.#changes = changes;
    this.#sizeBytes = sizeBytes;
  }

  async run(isOvercommitted: boolean): Promise<void> {
    const state = this.#state;
    const { probe, object, name, onEvent } = state.options;
    let record: DiskRecord;
    const hosts = state.mirrors.flatMap(({ partial }) => partial?.replica.component.host ?? []);
    try {
      await this.#reserveAll();
      probe.reached({ at: 'growth.reserved', object });
      const growth = { sizeBytes: this.#sizeBytes, reserved: this.#reserved, isOvercommitted };
      record = await this.#changes.commit((current) => grown(current, state.fence, growth));
    } catch (error) {
      // After a close the size may be committed after all. The next writer finds out.
      if (!state.isClosed) for (const replica of state.replicas) this.#release(replica);
      if (error instanceof RefusedError) throw state.conflict('its replicas changed; try again');
      throw error;
    }
    if (state.isClosed) return;
    probe.reached({ at: 'growth.committed', object });
    for (const host of new Set(hosts))
      onEvent('partialRemoved', `Removed the partial replica of ${name} on ${host}: the disk grew`);
    const named = components(record.blueprint);
    for (const replica of state.replicas) {
      const component = named.find(({ id }) => id === replica.component.id);
      if (component !== undefined) replica.grow(component);
    }
    state.sizeBytes = record.sizeBytes;
  }

  /** Repeats until no replica is left, because one may return while the others allocate. */
  async #reserveAll(): Promise<void> {
    const state = this.#state;
    for (;;) {
      const left = state.replicas.filter(
        (replica) => replica.state !== 'absent' && !this.#reserved.has(replica.component.id),
      );
      if (left.length === 0) return;
      let hasFailed = false;
      const reserve = (replica: Replica) => this.#reserve(replica, () => hasFailed);
      await Promise.all(left.map(reserve)).finally(() => {
        hasFailed = true;
      });
    }
  }

  /** Resolves when the replica has the space, or is evicted. */
  async #reserve(replica: Replica, isOver: () => boolean): Promise<void> {
    const state = this.#state;
    const { clock, timings, name } = state.options;
    const { id, host } = replica.component;
    const stripe = state.mirrors.findIndex(({ replicas }) => replicas.includes(replica));
    const { stripeBytes } = state.layout.blueprint;
    const sizeBytes = stripeSizeBytes(this.#sizeBytes, stripeBytes, state.mirrors.length, stripe);
    let giveUpAtMs: number | null = null;
    while (replica.state !== 'absent' && !isOver()) {
      if (state.isClosed || state.isSuspended) throw stopped();
      const error = await this.#ask(replica, sizeBytes).then(() => null, asHoldfastError);
      if (error === null) return void this.#reserved.add(id);
      giveUpAtMs ??= clock.now() + maxTimeouts * timings.componentTimeoutMs;
      if (!isTransient(error) || clock.now() > giveUpAtMs) {
        const code = error.code === 'disk-full' ? 'no-capacity' : error.code;
        const text = `${name}: its replica on ${host} cannot grow: ${error.message}`;
        throw new HoldfastError(code, text, { hint: error });
      }
      // An idle disk would neither reopen the replica nor evict it.
      replica.probe(() => {});
      await pause(clock, retryMs);
    }
  }

  /** Best effort: the next writer's fence releases the space too. */
  #release(replica: Replica): void {
    this.#ask(replica, replica.component.sizeBytes).catch(() => undefined);
  }

  async #ask({ component }: Replica, sizeBytes: number): Promise<void> {
    const { fence, layout, options } = this.#state;
    const thick = layout.blueprint.thick === true ? ({ thick: true } as const) : {};
    await typedPeer<ComponentMessages>(options.peer).ask(
      component.host,
      'component.reserve',
      { component: component.id, fence, sizeBytes, ...thick },
      options.timings.componentTimeoutMs,
    );
  }
}
