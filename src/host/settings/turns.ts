// Turns to edit the settings: a lock without a quorum. A host takes the lock of every host that it reaches, in the order
// of their names, so two hosts exclude each other if there is any host that both reach. A turn can be lost, so each write
// is fenced. See docs/internals/protocols/settings.md.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import type { Fenced } from '../../model/settings/editor.ts';
import { AnyNetwork } from '../../peer/any-network.ts';
import type { Environment } from '../../peer/environment.ts';
import type { Random } from '../../ports/random.ts';
import type { Grant, TurnMessages } from './messages.ts';

const keepaliveMs = 300;
/** A host that is silent for so long is left out of a turn. */
const grantTimeoutMs = 1000;
/** A host that is silent for so long during its turn loses it. */
const silenceMs = 3000;
/** An edit that hangs must not block all others. */
const maxTurnMs = 30_000;

export interface TurnOptions extends Pick<Environment, 'self' | 'peers' | 'clock'> {
  readonly hosts: () => readonly HostId[];
  readonly random: Pick<Random, 'id'>;
}

export class Turns {
  readonly #options: TurnOptions;
  readonly #network: AnyNetwork<TurnMessages>;
  readonly #lock = new Mutex();
  /** A host asks for one turn at a time, so that a flood of edits through it does not hold up the other hosts. */
  readonly #queue = new Mutex();
  /** By the id of a turn that has this host's lock, or waits for it. */
  readonly #grants = new Map<string, Promise<Grant>>();
  /** By the id of a turn of this host: resolves at its end. */
  readonly #ends = new Map<string, Promise<void>>();
  /** The ticket of the turn that has this host's lock. */
  #ticket: string | null = null;
  /** The highest counter that a turn has announced here. */
  #counter = 0;

  constructor(options: TurnOptions) {
    this.#options = options;
    const network = new AnyNetwork<TurnMessages>(options.peers);
    this.#network = network;
    network.serve('settings.takeTurn', (id, { from }) => this.#grant(from, id), { keepaliveMs });
    network.serve('settings.awaitTurnEnd', (id) => this.#ends.get(id) ?? null, { keepaliveMs });
    network.serve('settings.confirmTurn', (grant) => this.#confirm(grant));
  }

  async run<Result>(work: (fenced: Fenced) => Promise<Result>): Promise<Result> {
    const { clock, random } = this.#options;
    const id = random.id();
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    this.#ends.set(id, ended);
    const earlier = this.#queue.idle();
    void this.#queue.run(() => ended);
    await earlier;
    const fenced = await this.#take(id);
    const limit = clock.after(maxTurnMs, end);
    try {
      return await work(fenced);
    } finally {
      limit.cancel();
      this.#ends.delete(id);
      end();
    }
  }

  /** Never rejects. */
  async #take(id: string): Promise<Fenced> {
    const { self, hosts } = this.#options;
    const grants = new Map<HostId, Grant>();
    for (const host of [...new Set([self, ...hosts()])].sort()) {
      const asked =
        host === self
          ? this.#grant(self, id)
          : this.#network.askOnAll(host, 'settings.takeTurn', id, grantTimeoutMs);
      const grant = await asked.catch(() => null);
      if (grant !== null) grants.set(host, grant);
    }
    let highest = Math.max(...[...grants.values()].map(({ counter }) => counter));
    return async (atLeast, write) => {
      const counter = Math.max(atLeast, highest + 1);
      highest = counter;
      if (!(await this.#isHeld(grants, counter))) throw lostTurn(self);
      const result = await write(counter);
      if (!(await this.#isHeld(grants, counter))) throw lostTurn(self);
      return result;
    };
  }

  /** Announces the counter of a write. If all other hosts have fallen silent, this one may have stalled. */
  async #isHeld(grants: ReadonlyMap<HostId, Grant>, counter: number): Promise<boolean> {
    const answers = await Promise.all(
      [...grants].map(async ([host, { ticket }]) =>
        host === this.#options.self
          ? this.#confirm({ ticket, counter })
          : this.#network
              .askOnAll(host, 'settings.confirmTurn', { ticket, counter }, silenceMs)
              .catch(() => null),
      ),
    );
    return !answers.includes(false) && answers.filter(Boolean).length >= Math.min(2, grants.size);
  }

  /** The lock is kept for as long as the holder says that its turn goes on, so no lost message can leave it taken. */
  #grant(holder: HostId, id: string): Promise<Grant> {
    const { self, random } = this.#options;
    const hold = async (granted: (grant: Grant) => void): Promise<void> => {
      this.#ticket = random.id();
      granted({ ticket: this.#ticket, counter: this.#counter });
      await (holder === self
        ? this.#ends.get(id)
        : this.#network.askOnAll(holder, 'settings.awaitTurnEnd', id, silenceMs).catch(() => {}));
      this.#ticket = null;
      this.#grants.delete(id);
    };
    const enqueue = () => new Promise<Grant>((granted) => void this.#lock.run(() => hold(granted)));
    return this.#grants.getOrInsertComputed(id, enqueue);
  }

  #confirm({ ticket, counter }: Grant): boolean {
    if (ticket !== this.#ticket) return false;
    this.#counter = Math.max(this.#counter, counter);
    return true;
  }
}

function lostTurn(self: HostId): HoldfastError {
  const text = `${self} took too long, or lost contact with other hosts, while it changed the settings`;
  return new HoldfastError('outcome-unknown', text, {
    hint: 'Check whether the change is in force, and repeat it if it is not.',
    subjects: [],
  });
}
