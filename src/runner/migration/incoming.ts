// The live migrations whose target is this host: serves their sources' requests. A VM has one attempt here at a time.

import { asHoldfastError, HoldfastError, namingHost } from '../../model/errors.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { settlesWithin } from '../../ports/clock.ts';
import type { RunnerContext } from '../context.ts';
import { type StartParts } from '../start/parts.ts';
import type { Arrived, Attempt, MigrationMessages, Preparation, Prepared } from './messages.ts';
import { MigrationTarget } from './target.ts';

const endedKept = 100;

export class IncomingMigrations {
  readonly #context: RunnerContext;
  readonly #parts: StartParts;
  readonly #peer: TypedPeer<MigrationMessages>;
  readonly #active = new Map<VmId, MigrationTarget>();
  /** Recent attempts, oldest first: a source may ask again for an answer that it has missed. */
  readonly #known = new Map<string, MigrationTarget>();
  #refusal = { why: '', untilMs: Number.NEGATIVE_INFINITY };

  constructor(context: RunnerContext, parts: StartParts) {
    this.#context = context;
    this.#parts = parts;
    this.#peer = typedPeer<MigrationMessages>(context.peer);
    this.#serve('migration.prepare', (from, request) => this.#prepare(from, request));
    this.#serve('migration.keepalive', async (from, request) => {
      this.#target(from, request).keepAlive();
      return null;
    });
    this.#serve('migration.awaitState', async (from, request) => {
      await this.#target(from, request).awaitState();
      return null;
    });
    this.#serve('migration.commit', (from, request) =>
      this.#answer(this.#target(from, request).commit(request)),
    );
    this.#serve('migration.outcome', async (from, request) => {
      const target = this.#known.get(keyOf(from, request));
      if (target === undefined) return null;
      await target.discard(`${from} has given up`);
      const unasked = new HoldfastError('conflict', `${context.self} was not asked to take over`);
      return this.#answer(target.resuming ?? Promise.reject(unasked));
    });
    this.#serve('migration.abort', async (from, request) => {
      await this.#known.get(keyOf(from, request))?.discard(`${from} has aborted it`);
      return null;
    });
  }

  /** Resolves when a VM that is being taken over runs here, or has failed to; undefined if it is not. */
  pending(vm: VmId): Promise<unknown> | undefined {
    return this.#active.get(vm)?.resuming?.catch(() => undefined);
  }

  /** Discards the attempts that are not committed, waits for the others for a limited time, and refuses new ones. */
  refuse(why: string, forMs: number): Promise<unknown> {
    const { clock, timings } = this.#context;
    this.#refusal = { why, untilMs: clock.now() + forMs };
    if (this.#active.size === 0) return Promise.resolve();
    const ended = [...this.#active.values()].map((target) => target.discard(why));
    return settlesWithin(clock, timings.leaseDurationMs, Promise.all(ended));
  }

  #prepare(from: HostId, request: Preparation): Promise<Prepared> {
    const { clock, storage } = this.#context;
    const { vm } = request;
    if (clock.now() < this.#refusal.untilMs) throw new HoldfastError('conflict', this.#refusal.why);
    storage.importEntries(request.knowledge);
    const earlier = this.#active.get(vm)?.discard(`${from} has begun another`);
    const onEnded = () => {
      if (this.#active.get(vm) === target) this.#active.delete(vm);
    };
    const target = new MigrationTarget(this.#context, this.#parts, { from, request, onEnded });
    this.#active.set(vm, target);
    this.#known.set(keyOf(from, request), target);
    for (const [key, known] of this.#known) {
      if (this.#known.size <= endedKept + this.#active.size) break;
      if (this.#active.get(known.request.vm) !== known) this.#known.delete(key);
    }
    return target.prepare(earlier ?? Promise.resolve());
  }

  #target(from: HostId, attempt: Attempt): MigrationTarget {
    const target = this.#known.get(keyOf(from, attempt));
    if (target !== undefined) return target;
    throw new HoldfastError('conflict', `the daemon of ${this.#context.self} was restarted`);
  }

  #answer(resuming: Promise<number>): Promise<Arrived> {
    return resuming.then(
      (atMs) => ({ isRunning: true, ranForMs: this.#context.clock.now() - atMs }),
      (error: unknown) => ({ isRunning: false, error: this.#named(error).reason }),
    );
  }

  #serve<Name extends keyof MigrationMessages>(
    type: Name,
    act: (
      from: HostId,
      request: MigrationMessages[Name]['request'],
    ) => Promise<MigrationMessages[Name]['response']>,
  ): void {
    this.#peer.on(type, (from, request, _payload, reply) => {
      (async () => act(from, request))().then(
        (response) => reply.ok(response),
        (error: unknown) => reply.fail(this.#named(error)),
      );
    });
  }

  #named(error: unknown): HoldfastError {
    return namingHost(asHoldfastError(error, 'conflict'), this.#context.self);
  }
}

function keyOf(from: HostId, { vm, attempt }: Attempt): string {
  return `${from} ${vm} ${attempt}`;
}
