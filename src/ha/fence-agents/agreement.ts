// When a host may be switched off: most hosts agree for a while that it is silent, and none of them hears it.
// See docs/internals/protocols/fence-agents.md.

import { HoldfastError } from '../../model/errors.ts';
import { fenceTimings } from '../../model/ha/fence-agent.ts';
import type { HostId } from '../../model/ids.ts';
import { pause } from '../../ports/clock.ts';
import type { Opinion, Proposal } from './messages.ts';
import type { FenceOptions } from './options.ts';

const roundMs = 1000;

export class Agreement {
  readonly #options: FenceOptions;
  /** The hosts that this one has agreed to switch off, and until when that binds it. */
  readonly #promises = new Map<HostId, number>();
  /** By the host to be switched off: the other hosts of its final rounds, and when each was last in one. */
  readonly #sides = new Map<HostId, Map<HostId, number>>();
  /** Until then, a promise of the previous daemon may bind this one. */
  readonly #unsureUntilMs: number;

  constructor(options: FenceOptions) {
    this.#options = options;
    this.#unsureUntilMs = options.clock.now() + fenceTimings.promiseMs;
    options.network.serve('fence.agree', (proposal) => this.#opinionOn(proposal));
  }

  /** Resolves when the agreement has lasted. Rejects as soon as a round fails. */
  async reach(host: HostId): Promise<void> {
    const { clock } = this.#options;
    const endMs = clock.now() + fenceTimings.agreementMs;
    while (clock.now() < endMs) {
      await this.#round(host, false);
      await pause(clock, roundMs);
    }
  }

  /** The last round. The agent must be started at once after it. */
  async bind(host: HostId): Promise<void> {
    const { clock } = this.#options;
    const beganMs = clock.now();
    await this.#round(host, true);
    if (clock.now() - beganMs > fenceTimings.promiseMs - fenceTimings.runMs.off)
      throw new HoldfastError('timeout', `The hosts took too long to agree that ${host} is silent`);
  }

  /** The hosts that were up at a recent order to switch this one off, whichever host has given the order. */
  bystanders(host: HostId): HostId[] {
    const sinceMs = this.#options.clock.now() - fenceTimings.blameMs;
    return [...(this.#sides.get(host) ?? [])].flatMap(([one, atMs]) => (atMs > sinceMs ? one : []));
  }

  async #round(host: HostId, isFinal: boolean): Promise<void> {
    const { self, members, network, isHeard, timings } = this.#options;
    const all = members();
    const side = all.filter((one) => one === self || (one !== host && isHeard(one)));
    const proposal = { host, side, isFinal };
    const ask = (one: HostId): Opinion | Promise<Opinion> =>
      one === self
        ? this.#opinionOn(proposal)
        : network.askOnAll(one, 'fence.agree', proposal, timings.failAfterMs).catch(() => 'unsure');
    const opinions = await Promise.all(side.map(async (one) => ask(one)));
    const hearer = side[opinions.indexOf('heard')];
    if (hearer !== undefined) throw new HoldfastError('conflict', `${hearer} still hears ${host}`);
    const agreeing = side.filter((_, index) => opinions[index] === 'silent');
    if (agreeing.includes(self) && 2 * agreeing.length > all.length) return;
    const text = `Only ${agreeing.length} of ${all.length} hosts agree so far that ${host} is silent`;
    throw new HoldfastError('unreachable', text);
  }

  #opinionOn({ host, side, isFinal }: Proposal): Opinion {
    const { self, clock, isHeard, hasStalledSince } = this.#options;
    if (host === self || isHeard(host)) return 'heard';
    const nowMs = clock.now();
    if (isFinal) {
      const known = this.#sides.getOrInsertComputed(host, () => new Map());
      for (const one of side) if (one !== self) known.set(one, nowMs);
    }
    const isBound = side.some((one) => nowMs < (this.#promises.get(one) ?? nowMs));
    if (isBound || nowMs < this.#unsureUntilMs || hasStalledSince(nowMs - roundMs)) return 'unsure';
    if (isFinal) this.#promises.set(host, nowMs + fenceTimings.promiseMs);
    return 'silent';
  }
}
