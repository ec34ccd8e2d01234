// Turns problems into events, so that a webhook can get one message for one fault. Only the master does so, and only
// while a receiver selects these events, since it takes a whole status each time.

import type { EventType } from '../../../model/events.ts';
import { anyVm } from '../../../model/facts/subject.ts';
import { selects } from '../../../model/monitoring/webhook.ts';
import { problemHeadline, problemLines } from '../../../model/text/problem-text.ts';
import type { ProblemReply, WarningReply } from '../../../schema/cluster/cluster.ts';
import type { HostContext } from '../../context/host.ts';
import { placeOf } from './problems.ts';

const intervalMs = 10_000;
/** A problem begins or ends when so many checks in a row agree. A failover, or a daemon's restart, is over by then. */
const steadyChecks = 2;
const types = ['problem.began', 'problem.worsened', 'problem.ended'] as const satisfies EventType[];

interface Known {
  /** The checks in a row that found it, or if negative, that did not. */
  streak: number;
  told: ProblemReply | null;
  /** The causes that were told under its key. */
  readonly causes: Set<string>;
}

const identityOf = (one: WarningReply): string => [one.code, ...placeOf(one)].join(':');

/** Its warnings without their consequences for VMs, unless it has no others. */
function causesOf({ warnings }: ProblemReply): string[] {
  const own = warnings.filter(({ subjects = [] }) => subjects.length > 0);
  const roots = own.filter(({ subjects }) => subjects?.[0]?.kind !== 'vm');
  return (roots.length > 0 ? roots : own).map(identityOf);
}

export class ProblemAnnouncer {
  readonly #context: HostContext;
  readonly #problems: () => Promise<readonly ProblemReply[]>;
  readonly #known = new Map<string, Known>();

  constructor(context: HostContext, problems: () => Promise<readonly ProblemReply[]>) {
    this.#context = context;
    this.#problems = problems;
  }

  start(): void {
    const { jobs, settings } = this.#context;
    const job = jobs.start('problem-events', {
      intervalMs,
      mayFail: true,
      isWanted: () => this.#isWanted(),
      run: () => this.#check(),
    });
    settings.onChange(() => job.wake());
  }

  #isWanted(): boolean {
    const { settings } = this.#context;
    return [...settings.all('webhook').values(), ...settings.all('email').values()].some(
      ({ events }) => events.some((selector) => types.some((type) => selects(selector, type))),
    );
  }

  async #check(): Promise<void> {
    const { ha, self } = this.#context;
    if (ha.master() !== self || !this.#isWanted()) return this.#known.clear();
    const found = new Map((await this.#problems()).toReversed().map((it) => [it.key, it]));
    const present = new Set(
      [...found.values()].flatMap(({ warnings }) => warnings.map(identityOf)),
    );
    for (const [key, known] of this.#known) {
      // A problem may go on under another key, as when a second host fails.
      if (found.has(key) || [...known.causes].some((it) => present.has(it))) continue;
      known.streak = Math.min(known.streak, 0) - 1;
      if (known.told !== null && -known.streak < steadyChecks) continue;
      this.#known.delete(key);
      if (known.told !== null) this.#emit('problem.ended', `Over: ${known.told.title}`, known.told);
    }
    for (const [key, problem] of [...found].reverse()) {
      const known = this.#known.getOrInsert(key, { streak: 0, told: null, causes: new Set() });
      known.streak = Math.max(known.streak, 0) + 1;
      if (known.streak >= steadyChecks) this.#tell(known, problem);
    }
  }

  #tell(known: Known, problem: ProblemReply): void {
    const { told } = known;
    const news = causesOf(problem).filter((it) => !known.causes.has(it));
    const isWorse =
      told !== null &&
      (news.length > 0 || (told.severity === 'warning' && problem.severity === 'critical'));
    if (told !== null && !isWorse) return;
    known.told = problem;
    for (const cause of news) known.causes.add(cause);
    const text = [`${problemHeadline(problem)}.`, ...problemLines(problem)].join(' ');
    this.#emit(isWorse ? 'problem.worsened' : 'problem.began', text, problem);
  }

  #emit(type: EventType, text: string, { key, code, severity, title, since }: ProblemReply): void {
    this.#context.emit(type, text, undefined, { key, code, severity, title, since }, [anyVm]);
  }
}
