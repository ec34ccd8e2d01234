// Gives the restores of a cluster their hosts: a bounded number on each host that reads the repository, the lowest rank first.

import { HoldfastError } from '../../../../model/errors.ts';
import { drainText } from '../../../../model/ha/drain.ts';
import type { HostId } from '../../../../model/ids.ts';
import type { HostContext } from '../../../context/host.ts';
import { isOnline } from '../../../services/vm/views.ts';

const probeAgainMs = 15_000;
/** For the first probes, so that the first VMs do not all go to the host that answers first. */
const firstProbesMs = 3000;
/** For which the restores wait when the last host has dropped out. */
const outageMs = 60_000;

export interface Wish {
  readonly rank: number;
  /** These hosts get it only if there is no other. */
  readonly avoids: ReadonlySet<HostId>;
  /** No other restore may run beside it. */
  readonly isAlone: boolean;
}

export interface Slot {
  readonly host: HostId;
  readonly isAlone: boolean;
  /** Another restore has run beside it at some time. */
  wasShared: boolean;
}

interface Probe {
  /** Undefined until the host has answered. */
  problem: string | null | undefined;
  dueAtMs: number;
}

type Context = Pick<HostContext, 'clock' | 'ha' | 'isWitness'>;

export class HostSlots {
  readonly #context: Context;
  readonly #perHost: number;
  readonly #problemOf: (host: HostId) => Promise<string | null>;
  readonly #probes = new Map<HostId, Probe>();
  readonly #taken = new Set<Slot>();
  readonly #used = new Set<HostId>();
  /** By rank. */
  readonly #waiting: { readonly wish: Wish; readonly slot: PromiseWithResolvers<Slot> }[] = [];
  #firstWishAtMs: number | null = null;
  #usableAtMs = Number.NEGATIVE_INFINITY;
  #closed: HoldfastError | null = null;

  constructor(
    context: Context,
    perHost: number,
    problemOf: (host: HostId) => Promise<string | null>,
  ) {
    this.#context = context;
    this.#perHost = perHost;
    this.#problemOf = problemOf;
  }

  /** `former` is released only once the wish has its place, so that a later VM does not overtake a repeated one. */
  take(wish: Wish, former: Slot | null): Promise<Slot> {
    const slot = Promise.withResolvers<Slot>();
    slot.promise.catch(() => undefined); // its restore may have ended meanwhile
    const at = this.#waiting.findLastIndex((one) => one.wish.rank <= wish.rank) + 1;
    this.#waiting.splice(at, 0, { wish, slot });
    this.#firstWishAtMs ??= this.#context.clock.now();
    this.release(former);
    return slot.promise;
  }

  release(slot: Slot | null): void {
    if (slot !== null) this.#taken.delete(slot);
    this.assign();
  }

  /** The host gets no further restore until it has passed a probe again. */
  doubt(host: HostId): void {
    if (this.#probes.get(host)?.problem === null) this.#probes.delete(host);
  }

  /** Refuses all wishes from now on. */
  close(reason: HoldfastError): void {
    this.#closed = reason;
    this.assign();
  }

  /** The hosts that have restored nothing because they could not, each as a sentence without a full stop. */
  leftOut(): string[] {
    if (this.#firstWishAtMs === null) return [];
    return this.#hosts().flatMap(({ host, problem }) =>
      problem && !this.#used.has(host) ? `${host} ${problem}` : [],
    );
  }

  /** Call it regularly, because hosts come and go. */
  assign(): void {
    const { clock } = this.#context;
    if (this.#closed !== null) return this.#refuse(this.#closed);
    if (this.#firstWishAtMs === null) return;
    const hosts = this.#hosts();
    const usable = hosts.flatMap(({ host, problem }) => (problem === null ? host : []));
    if (usable.length > 0) this.#usableAtMs = clock.now();
    if (this.#waiting.length === 0) return;
    for (const { host, isAvailable } of hosts) if (isAvailable) this.#probeIfDue(host);
    const isProbing = hosts.some(({ problem }) => problem === undefined);
    if (isProbing && clock.now() - this.#firstWishAtMs < firstProbesMs) return;
    if (!isProbing && clock.now() - this.#usableAtMs > outageMs) {
      const why = hosts.map(({ host, problem }) => `${host} ${problem}`).join('; ');
      return this.#refuse(new HoldfastError('conflict', `No host can restore it: ${why}`));
    }
    for (let [first] = this.#waiting; first !== undefined; [first] = this.#waiting) {
      const host = this.#hostFor(first.wish, usable);
      if (host === undefined) return;
      const slot = { host, isAlone: first.wish.isAlone, wasShared: false };
      this.#taken.add(slot);
      this.#used.add(host);
      if (this.#taken.size > 1) for (const one of this.#taken) one.wasShared = true;
      this.#waiting.shift();
      first.slot.resolve(slot);
    }
  }

  #refuse(reason: HoldfastError): void {
    for (const { slot } of this.#waiting.splice(0)) slot.reject(reason);
  }

  #hostFor({ avoids, isAlone }: Wish, usable: readonly HostId[]): HostId | undefined {
    const taken = [...this.#taken];
    if (taken.some((one) => isAlone || one.isAlone)) return undefined;
    const loadOf = (host: HostId): number => taken.filter((one) => one.host === host).length;
    const others = usable.filter((host) => !avoids.has(host));
    return (others.length > 0 ? others : usable)
      .filter((host) => loadOf(host) < this.#perHost)
      .sort((a, b) => loadOf(a) - loadOf(b))[0];
  }

  #hosts() {
    const { ha, isWitness } = this.#context;
    return ha
      .hosts()
      .filter(({ host }) => !isWitness(host))
      .map((view) => {
        const { host, drain } = view;
        const absence = isOnline(view) ? drain && drainText(drain) : 'is down';
        const problem = absence ?? this.#probes.get(host)?.problem;
        return { host, problem, isAvailable: absence === undefined };
      });
  }

  #probeIfDue(host: HostId): void {
    const { clock } = this.#context;
    const probe = this.#probes.get(host) ?? { problem: undefined, dueAtMs: clock.now() };
    if (clock.now() < probe.dueAtMs) return;
    probe.dueAtMs = Number.POSITIVE_INFINITY;
    this.#probes.set(host, probe);
    void this.#problemOf(host).then((problem) => {
      probe.problem = problem;
      if (problem !== null) probe.dueAtMs = clock.now() + probeAgainMs;
      this.assign();
    });
  }
}
