// The cluster's time: the wall clock on which most hosts agree. The modules of a host get this clock in place of the
// machine's, so one wrong clock dates no event, ends no token and starts no backup. While the machine's clock agrees
// with the others, it is passed through. No lease or timeout depends on any of this. See
// docs/internals/protocols/clocks.md.

import type { HostId } from '../../model/ids.ts';
import { clockToleranceMs, type TimeStepDetails } from '../../model/monitoring/clocks.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { ClockReport } from '../messages.ts';

/** A clock, by how far it is ahead of this host's steady time: its wall clock without the steps. */
interface Vote extends Pick<ClockReport, 'steps' | 'isSynchronised'> {
  readonly aheadMs: number;
  readonly heardAtMs: number;
}

/** Readings within this distance are of the same time. */
export const precisionMs = clockToleranceMs / 2;
/** A host that has been silent for longer is not reported on. */
const freshMs = 5000;
/** A silent host keeps its vote, so that a failure does not hand the cluster's time to a wrong clock. */
const voteMs = 3_600_000;
/** For this long after a step, it may turn out to have been a mistake. */
const settleMs = 86_400_000;
/** The two clocks of one machine may run apart by this share without a step. */
const maxDrift = 0.25;
/** As many as the details of an event hold. */
const maxRuns = 150;

export class ClusterClock implements Clock {
  readonly tick?: (intervalMs: number, callback: () => void) => Timer;
  readonly budget: Clock['budget'];
  /** Called at once when the time of the whole cluster steps. It must only change state. */
  onSharedStep: (byMs: number, wallTimeMs: number) => void = () => {};
  /** Called soon after each step, and at the latest by `announceSteps`. */
  onStep: (step: TimeStepDetails) => void = () => {};
  readonly #machine: Clock;
  readonly #run: string;
  readonly #members: () => readonly HostId[];
  readonly #votes = new Map<HostId, Vote>();
  /** When each run was first heard. */
  readonly #runs = new Map<string, number>();
  #read: { wallMs: number; nowMs: number };
  #own = { aheadMs: 0, steps: 0 };
  #isSynchronised = false;
  /** Of the cluster's time: now, and at its last step. */
  #aheadMs = 0;
  #announcedMs = 0;
  /** A majority has had this time since its last step. */
  #wasShared = false;
  #pending: TimeStepDetails[] = [];
  #former: { readonly aheadMs: number; readonly untilMs: number }[] = [];

  constructor(machine: Clock, run: string, members: () => readonly HostId[]) {
    this.#machine = machine;
    this.budget = machine.budget;
    this.#run = run;
    this.#members = members;
    this.#read = { wallMs: machine.wallTime(), nowMs: machine.now() };
    if (machine.tick !== undefined) this.tick = machine.tick.bind(machine);
  }

  readonly now = (): number => this.#machine.now();
  readonly after: Clock['after'] = (delayMs, callback) => this.#machine.after(delayMs, callback);
  readonly defer: Clock['defer'] = (callback) => this.#machine.defer(callback);
  readonly wallTime = (): number => this.#steadyTime() + this.#aheadMs;

  readonly settledTime = (): number => {
    const steadyMs = this.#steadyTime();
    this.#former = this.#former.filter(({ untilMs }) => this.now() < untilMs);
    return steadyMs + Math.min(this.#aheadMs, ...this.#former.map(({ aheadMs }) => aheadMs));
  };

  report(): ClockReport {
    const wallTime = this.#steadyTime() + this.#own.aheadMs;
    const { steps } = this.#own;
    return {
      wallTime,
      run: this.#run,
      ...(steps > 0 && { steps }),
      ...(this.#isSynchronised && { isSynchronised: true }),
    };
  }

  /** Takes a report that may have been delayed for any time. So it counts only if it confirms what is known of that clock,
   * or agrees with this machine's. Otherwise the result is the offset that it suggests, which needs a measurement. */
  heard(host: HostId, report: ClockReport): number | null {
    const aheadMs = report.wallTime - this.#steadyTime();
    const known = this.#votes.get(host)?.aheadMs ?? Number.NaN;
    if (Math.abs(aheadMs - known) <= precisionMs)
      this.#vote(host, report, Math.max(aheadMs, known));
    else if (Math.abs(aheadMs - this.#own.aheadMs) <= precisionMs)
      this.#vote(host, report, aheadMs);
    else return aheadMs;
    return null;
  }

  /** Takes the answer to a request, which was made halfway through its round trip. */
  measured(host: HostId, report: ClockReport, roundTripMs: number): void {
    if (roundTripMs > precisionMs) return;
    this.#vote(host, report, Math.round(report.wallTime + roundTripMs / 2 - this.#steadyTime()));
  }

  /** Call it with each round of heartbeats. */
  review(): void {
    this.#steadyTime();
    this.#isSynchronised = this.#machine.isSynchronised?.() ?? false;
    const members = this.#members();
    for (const [host, { heardAtMs }] of this.#votes) {
      if (this.#read.nowMs - heardAtMs > voteMs || !members.includes(host))
        this.#votes.delete(host);
    }
    this.#decide();
  }

  /** How far a machine's clock is ahead of the cluster's time; null if that is not known. Without a host, this one's. */
  offsetMs(host?: HostId): number | null {
    this.#steadyTime();
    const vote = host === undefined ? this.#ownVote() : this.#votes.get(host);
    return vote !== undefined && this.#isFresh(vote) ? vote.aheadMs - this.#aheadMs : null;
  }

  /** Call it before an event is recorded, so that the history has the step before anything that is dated after it. */
  announceSteps(): void {
    for (const step of this.#pending.splice(0)) this.onStep(step);
  }

  #steadyTime(): number {
    let read = this.#readMachine();
    // A stall between the two readings looks like a step.
    if (read.stepMs !== 0) read = this.#readMachine();
    this.#read = read;
    if (read.stepMs !== 0) {
      this.#own = { aheadMs: this.#own.aheadMs + read.stepMs, steps: this.#own.steps + 1 };
      this.#isSynchronised = this.#machine.isSynchronised?.() ?? false;
      this.#decide();
    }
    return read.wallMs - this.#own.aheadMs;
  }

  #readMachine() {
    const [wallMs, nowMs] = [this.#machine.wallTime(), this.#machine.now()];
    const elapsedMs = nowMs - this.#read.nowMs;
    const gainedMs = Math.round(wallMs - this.#read.wallMs - elapsedMs);
    const isStep = Math.abs(gainedMs) > precisionMs + maxDrift * elapsedMs;
    return { wallMs, nowMs, stepMs: isStep ? gainedMs : 0 };
  }

  #vote(host: HostId, { run, wallTime: _, ...facts }: ClockReport, aheadMs: number): void {
    const heardAtMs = this.#read.nowMs;
    const before = this.#votes.get(host);
    this.#votes.set(host, { ...facts, aheadMs, heardAtMs });
    if (!this.#runs.has(run)) this.#runs.set(run, heardAtMs);
    for (const oldest of this.#runs.keys()) {
      if (this.#runs.size <= maxRuns) break;
      this.#runs.delete(oldest);
    }
    if (before === undefined || Math.abs(aheadMs - before.aheadMs) > precisionMs) this.#decide();
  }

  #ownVote(): Vote {
    const heardAtMs = this.#read.nowMs;
    return { ...this.#own, heardAtMs, ...(this.#isSynchronised && { isSynchronised: true }) };
  }

  #isFresh({ heardAtMs }: Vote): boolean {
    return this.#read.nowMs - heardAtMs <= freshMs;
  }

  #decide(): void {
    const own = this.#ownVote();
    const votes = [own, ...this.#votes.values()];
    const winner = votes.every((vote) => agree(vote, own)) ? own : winnerOf(votes);
    // A clock at the edge of the tolerance must not be taken and left in turns.
    const wasOwn = this.#aheadMs === own.aheadMs;
    const isOwn = Math.abs(winner.aheadMs - own.aheadMs) <= (wasOwn ? 2 : 1) * precisionMs;
    this.#aheadMs = isOwn ? own.aheadMs : winner.aheadMs;
    const backers = votes.filter((vote) => this.#isFresh(vote) && agree(vote, winner));
    const isShared = backers.length > this.#members().length / 2;
    const byMs = this.#aheadMs - this.#announcedMs;
    if (Math.abs(byMs) > precisionMs) {
      this.#stepped(byMs, this.#wasShared && isShared);
      this.#wasShared = isShared;
    } else this.#wasShared ||= isShared;
  }

  #stepped(byMs: number, isShared: boolean): void {
    const { nowMs, wallMs } = this.#read;
    const former = { aheadMs: this.#announcedMs, untilMs: nowMs + settleMs };
    this.#announcedMs = this.#aheadMs;
    // A daemon that has only just started may never have had the former time.
    const runs = [...this.#runs].flatMap(([run, atMs]) => (nowMs - atMs > freshMs ? run : []));
    this.#pending.push({ byMs, runs: isShared ? runs : [] });
    this.defer(() => this.announceSteps());
    this.#former.push(former);
    if (isShared) this.onSharedStep(byMs, wallMs - this.#own.aheadMs + this.#aheadMs);
  }
}

const agree = (a: Vote, b: Vote): boolean => Math.abs(a.aheadMs - b.aheadMs) <= clockToleranceMs;

/** The clock with which most synchronised clocks agree, and then most clocks. Of two that tie, the one that has stepped
 * less often wins, and then the later: a clock that has lost its battery is in the past. */
function winnerOf(votes: readonly Vote[]): Vote {
  const ranked = votes.map((vote) => {
    const backers = votes.filter((other) => agree(vote, other));
    const synchronised = backers.filter(({ isSynchronised }) => isSynchronised).length;
    return { vote, synchronised, backers: backers.length };
  });
  ranked.sort(
    (a, b) =>
      b.synchronised - a.synchronised ||
      b.backers - a.backers ||
      (a.vote.steps ?? 0) - (b.vote.steps ?? 0) ||
      b.vote.aheadMs - a.vote.aheadMs,
  );
  return (ranked[0] as { vote: Vote }).vote;
}
