// This host's current role in the election, and the master that it follows. It applies the decisions of election.ts,
// and calls back when this host is elected or abdicates.

import type { HostKind } from '../../model/host.ts';
import { type HostId, type Term, term } from '../../model/ids.ts';
import type { Environment } from '../../peer/environment.ts';
import { haLimits } from '../limits.ts';
import type { Role } from '../messages.ts';
import { type Claim, decide } from './election.ts';
import type { HostStates } from './host-states.ts';
import { claimOf } from './host-view.ts';
import type { Membership } from './membership.ts';

interface ElectionStateOptions extends Pick<Environment, 'self' | 'log'> {
  readonly kind: HostKind;
  readonly membership: Membership;
  readonly states: HostStates;
  /** How many storage hosts this one reaches, itself included. */
  readonly reachable: () => number;
  /** Whether this host is shutting down. */
  readonly isLeaving: () => boolean;
  readonly onElected: (why: string) => void;
  readonly onAbdicated: (why: string) => void;
  /** Called when a heartbeat should announce a change soon. */
  readonly onChange: () => void;
}

export class ElectionState {
  readonly #options: ElectionStateOptions;
  #role: Role = 'election';
  #following: HostId | null = null;
  #term: Term = term(0);
  #electionSinceMs = 0;
  #electionWaitMs = 0;

  constructor(options: ElectionStateOptions) {
    this.#options = options;
  }

  get role(): Role {
    return this.#role;
  }

  get term(): Term {
    return this.#term;
  }

  /** When this host last entered an election. */
  get sinceMs(): number {
    return this.#electionSinceMs;
  }

  master(): HostId | null {
    return this.#role === 'master' ? this.#options.self : this.#following;
  }

  claim(): Claim {
    const { self, kind, reachable, isLeaving } = this.#options;
    const rank = { reachable: reachable(), isLeaving: isLeaving() };
    return { host: self, kind, role: this.#role, term: this.#term, ...rank };
  }

  start(nowMs: number, waitMs: number): void {
    this.#electionSinceMs = nowMs;
    this.#electionWaitMs = waitMs;
    this.#options.states.set(this.#options.self, 'election', 'started');
  }

  stop(): void {
    this.#role = 'election';
    this.#following = null;
  }

  /** Drops this host's role, and enters the election again. */
  restart(nowMs: number, why: string): void {
    if (this.#role === 'master') this.#options.onAbdicated(why);
    this.#enterElection(nowMs, why);
  }

  elect(nowMs: number): void {
    const { self, membership, states } = this.#options;
    if (this.#isSettled()) return this.#stay();
    const decision = decide({
      self: this.claim(),
      following: this.#following,
      inElectionMs: nowMs - this.#electionSinceMs + 0.01, // slack for rounding
      waitMs: this.#electionWaitMs,
      linked: membership.linked().flatMap((member) => claimOf(member)),
      others: membership.count,
    });
    switch (decision.kind) {
      case 'stay':
        return this.#stay();
      case 'elect':
        return this.restart(nowMs, decision.why);
      case 'follow':
        if (this.#role === 'master') this.#options.onAbdicated(decision.why);
        this.#become('agent', decision.master, decision.why);
        this.#adoptTerm(decision.master);
        states.set(self, 'connectedToMaster', `${decision.master}: ${decision.why}`);
        return;
      case 'stand':
        this.#term = decision.term;
        this.#become('master', null, decision.why);
        states.set(self, 'master', `term ${decision.term}: ${decision.why}`);
        this.#options.onElected(decision.why);
    }
  }

  /** True if `decide` could only say `stay`: this host follows a linked master, or is master and is linked to no
   * other. That is nearly always so, and this check spares building the view of all hosts. */
  #isSettled(): boolean {
    const { membership } = this.#options;
    if (this.#role === 'election' || this.#options.isLeaving()) return false;
    if (this.#role === 'agent') {
      const master = this.#following === null ? undefined : membership.member(this.#following);
      return master?.condition === 'linked' && master.beat?.role === 'master';
    }
    for (const { condition, beat } of membership.members()) {
      if (condition === 'linked' && beat?.role === 'master') return false;
    }
    return true;
  }

  #stay(): void {
    if (this.#following !== null) this.#adoptTerm(this.#following);
  }

  /** When this host may stand for election. Once that time is over, the passing of time alone changes nothing. */
  nextWakeMs(nowMs: number): number {
    const standsAtMs = this.#electionSinceMs + this.#electionWaitMs;
    return this.#role === 'election' && standsAtMs > nowMs ? standsAtMs : Number.POSITIVE_INFINITY;
  }

  #enterElection(nowMs: number, why: string): void {
    this.#electionSinceMs = nowMs;
    this.#electionWaitMs = this.#options.membership.isFast
      ? haLimits.fastElectionWaitMs
      : haLimits.electionWaitMs;
    this.#become('election', null, why);
    this.#options.states.set(this.#options.self, 'election', why);
  }

  #become(role: Role, following: HostId | null, why: string): void {
    const { self, log, onChange } = this.#options;
    this.#role = role;
    this.#following = following;
    log.debug(`${role} of ${following ?? self}: ${why}`, { term: this.#term });
    onChange();
  }

  #adoptTerm(master: HostId): void {
    this.#term = this.#options.membership.member(master)?.beat?.term ?? this.#term;
  }
}
