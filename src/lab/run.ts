// Runs a scenario on real daemons and guests: sets the lab up for time 0, applies the steps at their times, and
// evaluates the checks. The caller removes the lab afterwards, however the run ends.

import { setTimeout as delay } from 'node:timers/promises';
import { HoldfastError } from '../model/errors.ts';
import type { Check, CheckResult, Scenario, ScenarioResult, Step } from '../scenario/scenario.ts';
import type { Stage } from '../scenario/steps/stage.ts';
import { definitionOf, senderOf } from '../scenario/steps/steps.ts';
import {
  type CheckOf,
  checkAtEnd,
  checkNow,
  judged,
  type MomentCheck,
  type Reply,
  replyTo,
  type Sight,
  seenFor,
} from '../scenario/verdicts.ts';
import { askAll, sightOf } from './checks.ts';
import { LabCluster, type LabSetup } from './cluster.ts';
import { healthProblems } from './health.ts';
import { type Entry, HostLogs, isTraced } from './observe/host-logs.ts';
import { type RunEvent, recordOf } from './observe/record.ts';
import { type Violation, Watch } from './observe/watch.ts';
import { requestsTo } from './requests.ts';
import { labStage } from './stage.ts';
import { makeVms, startVms, waitForVms } from './vms.ts';

/** Below this rate, too much can happen between two samples of the processes. */
const leastRateHz = 20;

export interface LabOptions extends LabSetup {
  /** The scenario heals all faults, so all must be well when it is over. */
  readonly expectHealthy: boolean;
  /** Prints a line of the trace. */
  readonly trace: (line: string) => void;
}

export interface LabRun {
  readonly result: ScenarioResult;
  readonly violations: readonly Violation[];
  /** How often the guests' processes were sampled, and the longest gap between two samples. */
  readonly sampling: { readonly rateHz: number; readonly longestGapMs: number };
}

/** Time between two checks of what must never be. States of guests are sampled much more often. */
const sampleMs = 250;
/** A step that is later than this is reported as late. */
const lateMs = 300;
/** How long a check waits for the writes of a guest that runs. */
const bootMs = 30_000;
/** A gap between steps or checks of at least this length counts as a calm period. */
const calmMs = 5000;
/** The last seen state of a guest's process may be as old as this. */
const sightMs = 100;
/** Timing is noisy on real machines, so a restart fails its check only if it takes this many times its limit. */
const restartTolerance = 3;

export async function runLab(options: LabOptions): Promise<LabRun> {
  const run = new Run(options);
  try {
    return await run.play();
  } finally {
    run.abandon();
  }
}

class Run {
  readonly #options: LabOptions;
  readonly #scenario: Scenario;
  readonly #startedAt = Date.now();
  readonly #history: RunEvent[] = [];
  readonly #violations: Violation[] = [];
  readonly #results = new Map<Check, CheckResult>();
  /** Samples that contradict a `never` check. `next`: the index of the VM's next instance. */
  readonly #sightings: { check: Check; vm: string; at: number; next: number }[] = [];
  readonly #replies = new Map<Step, Reply | null>();
  /** For each scheduled time: when it was reached, and when all its steps were done. */
  readonly #moments = new Map<number, { readonly cameAt: number; readonly doneAt: number }>();
  /** Daemons that exited unexpectedly. */
  readonly #deaths: string[] = [];
  /** What is still wrong in the end. */
  readonly #wrong: string[] = [];
  #watch: Watch | null = null;
  #zero: number | null = null;
  /** How far the schedule has been postponed. */
  #behindMs = 0;
  #sampling = false;

  constructor(options: LabOptions) {
    this.#options = options;
    this.#scenario = options.scenario;
  }

  async play(): Promise<LabRun> {
    const { scenario, signal, say } = this.#options;
    const died = new AbortController();
    const cluster = await LabCluster.start({
      ...this.#options,
      signal: AbortSignal.any([signal, died.signal]),
      onDaemonExit: (host, why) => {
        if (signal.aborted) return; // the lab ends
        const text = `the daemon of ${host} exited unexpectedly: ${why}`;
        this.#deaths.push(text);
        this.#trace(text);
        died.abort(new HoldfastError('unreachable', text));
      },
    });
    const watch = await this.#ready(cluster, AbortSignal.any([signal, died.signal]));
    this.#zero = Date.now();
    say('all VMs are running, protected and writing: this is time 0');
    await this.#steps(cluster, watch);
    if (this.#options.expectHealthy) {
      const powered = scenario.vms.filter((vm) => vm.powered).map(({ name }) => name);
      this.#wrong.push(...(await healthProblems(cluster.hosts, powered, watch)));
    }
    await watch.finish();
    const { rateHz, longestGapMs } = watch.observer;
    return {
      result: this.#result(watch),
      violations: this.#violations,
      sampling: { rateHz, longestGapMs },
    };
  }

  /** Stops watching. */
  abandon(): void {
    this.#watch?.abandon();
  }

  async #ready(cluster: LabCluster, signal: AbortSignal): Promise<Watch> {
    const vms = await makeVms(cluster);
    this.#watch = new Watch({
      hosts: cluster.hosts,
      vms,
      hostLogs: new HostLogs(cluster.hosts),
      onViolation: (violation) => {
        this.#violations.push(violation);
        this.#trace(`BROKEN: ${violation.invariant}: ${violation.text}`);
      },
      onEntry: (entry) => this.#entry(entry),
      onChange: (change) => this.#history.push({ what: 'change', at: change.at, change }),
    });
    this.#idOf = new Map(vms.map(({ id, name }) => [name, id]));
    await startVms(cluster);
    await waitForVms(cluster, this.#watch, signal);
    return this.#watch;
  }

  #idOf: ReadonlyMap<string, string> = new Map();

  async #steps(cluster: LabCluster, watch: Watch): Promise<void> {
    const { signal } = this.#options;
    const stage = labStage({
      cluster,
      signal,
      idOf: (vm) => this.#idOf.get(vm) ?? vm,
      trace: (text) => this.#trace(text),
    });
    const sampler = setInterval(() => void this.#sample(cluster, watch), sampleMs);
    try {
      let before = 0;
      for (const atMs of moments(this.#scenario)) {
        if (atMs - before >= calmMs) this.#keepCalm(before);
        await delay(Math.max(0, atMs - this.#scheduleMs()), undefined, { signal });
        const cameAt = Date.now();
        await this.#checksOf(atMs, cluster, watch);
        await this.#stepsOf(atMs, cluster, stage);
        this.#moments.set(atMs, { cameAt, doneAt: Date.now() });
        before = atMs;
      }
    } finally {
      clearInterval(sampler);
    }
  }

  /** Postpones the rest of the schedule if its steps took long, as crashing many hosts with slow devices does. So the
   * calm period that follows keeps its length: a check after it may expect a healthy cluster. */
  #keepCalm(before: number): void {
    const late = this.#scheduleMs() - before;
    if (late <= lateMs) return;
    this.#behindMs += late;
    this.#trace(`(later steps and checks are delayed by ${(this.#behindMs / 1000).toFixed(1)} s)`);
  }

  /** Runs the checks of this time, before its steps: they see what was before the steps. */
  async #checksOf(atMs: number, { hosts }: LabCluster, watch: Watch): Promise<void> {
    const checks = this.#scenario.expect.flatMap((check) =>
      'atMs' in check && check.atMs === atMs ? [check] : [],
    );
    if (checks.length === 0) return;
    const sight = sightOf(watch, await askAll(hosts), this.#scenario.cluster);
    for (const check of checks) this.#results.set(check, checkNow(check, sight));
    await this.#awaitWrites(atMs, checks, sight);
  }

  /** A real guest takes seconds to boot. If only its writes are missing, the rest of the schedule waits for them. */
  async #awaitWrites(atMs: number, checks: readonly MomentCheck[], sight: Sight): Promise<void> {
    const lacksWrites = (check: MomentCheck): boolean =>
      check.kind === 'state' &&
      check.state === 'writing' &&
      this.#results.get(check)?.ok === false &&
      checkNow({ ...check, state: 'running' }, sight).ok;
    let open = checks.filter(lacksWrites);
    if (open.length === 0) return;
    for (const endMs = Date.now() + bootMs; open.length > 0 && Date.now() < endMs;) {
      await delay(100, undefined, { signal: this.#options.signal });
      this.#behindMs += this.#scheduleMs() - atMs;
      for (const check of open) this.#results.set(check, checkNow(check, sight));
      open = open.filter(lacksWrites);
    }
    this.#trace(`(later steps and checks are delayed by ${(this.#behindMs / 1000).toFixed(1)} s)`);
  }

  async #stepsOf(atMs: number, cluster: LabCluster, stage: Stage): Promise<void> {
    const steps = this.#scenario.steps.filter((step) => step.atMs === atMs);
    if (steps.length === 0) return;
    const late = this.#scheduleMs() - atMs;
    if (late > lateMs) this.#trace(`(${(late / 1000).toFixed(1)} s behind schedule)`);
    for (const step of steps) await this.#apply(step, cluster, stage);
  }

  /** Resolves when the step is done. Requests run in the background, as they do in the simulator. */
  async #apply(step: Step, cluster: LabCluster, stage: Stage): Promise<void> {
    const definition = definitionOf(step.kind);
    if (definition.isSimulatorOnly) throw new Error(`${step.kind} is for the simulator only`);
    const { affects, text, apply, request } = definition;
    const at = Date.now();
    this.#history.push({ what: 'fault', at, hosts: affects?.(step, stage) ?? [] });
    if (step.kind === 'powerOff') this.#history.push({ what: 'switchedOff', at, vm: step.vm });
    this.#replies.set(step, null);
    this.#trace(text(step));
    await apply?.(step, stage);
    if (request === undefined) return;
    const { who, via } = senderOf(step);
    const { client } = via === null ? cluster : cluster.host(via);
    const call = () => request(step, requestsTo(client), stage);
    const replied = replyTo(who, call, (line) => this.#trace(line));
    void replied.then((reply) => this.#replies.set(step, reply));
  }

  /** Checks whether a VM waits, or is off, although it never should. Other states are known from the guests'
   * processes. */
  async #sample(cluster: LabCluster, watch: Watch): Promise<void> {
    const lookedAt = Date.now();
    const nowMs = this.#scheduleMs();
    const due = this.#scenario.expect.filter(
      (check) =>
        check.kind === 'never' &&
        ['waiting', 'off', 'error'].includes(check.state) &&
        nowMs >= check.fromMs &&
        nowMs <= check.toMs,
    );
    if (due.length === 0 || this.#sampling) return;
    this.#sampling = true;
    const answers = await askAll(cluster.hosts);
    this.#sampling = false;
    // The state of the processes is that of now, and a step may have ended them meanwhile.
    const sight = sightOf(watch, answers, this.#scenario.cluster);
    const overMs = this.#scheduleMs();
    for (const check of due) {
      if (check.kind !== 'never' || check.toMs < overMs) continue;
      for (const vm of check.vms) {
        if (seenFor(check, vm, sight).state !== check.state) continue;
        this.#sightings.push({ check, vm, at: lookedAt, next: watch.instances.of(vm).length });
      }
    }
  }

  #result(watch: Watch): LabRun['result'] {
    const { scenario } = this.#options;
    const { pending } = scenario;
    const record = recordOf(this.#history, this.#zeroAt());
    const results = checkAtEnd(scenario.expect, {
      record,
      moments: this.#results,
      replies: this.#replies,
      restartTolerance,
      contradiction: (check) => this.#contradiction(check, watch),
    });
    const { checks, isAsExpected } = judged([...this.#runProblems(watch), ...results], pending);
    const invariants = (['single-instance', 'no-lost-write'] as const).map((name) => ({
      name,
      violations: this.#violations.filter(({ invariant }) => invariant === name).length,
    }));
    return {
      name: scenario.name,
      ok: isAsExpected && invariants.every((one) => one.violations === 0),
      executor: 'lab',
      seed: scenario.seed,
      simulatedMs: scenario.durationMs,
      wallMs: Date.now() - this.#startedAt,
      checks,
      invariants,
      counters: record.counters,
      recoveries: record.recoveries,
    };
  }

  #contradiction(check: CheckOf<'never'>, { instances }: Watch): string | null {
    const { state } = check;
    // The source of a migration may exit a moment before the target runs. The VM is not off meanwhile.
    const first = this.#sightings.find(
      (one) =>
        one.check === check &&
        (state !== 'off' || instances.of(one.vm)[one.next]?.hasMigratedIn !== true),
    );
    let saw = first === undefined ? null : `${first.vm} at ${this.#time(first.at)}`;
    if (state === 'running' || state === 'paused') {
      // Counted from when the steps of that time were done, because what they end, as by a crash, needs a moment to
      // end.
      const from = (this.#moments.get(check.fromMs)?.doneAt ?? Number.POSITIVE_INFINITY) + sightMs;
      const to = this.#moments.get(check.toMs)?.cameAt ?? Date.now();
      for (const vm of check.vms) {
        const seen = instances.seen(vm, state, from, to);
        if (seen === null) continue;
        saw ??= `${vm} on ${seen.host} at ${this.#time(seen.at)}`;
      }
    }
    return saw;
  }

  /** Problems that make the whole run worthless. They are only listed if there are any. */
  #runProblems({ observer }: Watch): CheckResult[] {
    const problems: CheckResult[] = [];
    const failIfAny = (check: string, seen: readonly string[]): void => {
      if (seen.length > 0) problems.push({ check, ok: false, saw: seen.join('; ') });
    };
    failIfAny('no daemon exits unexpectedly', this.#deaths);
    failIfAny('the cluster is healthy at the end', this.#wrong);
    if (observer.rateHz < leastRateHz) {
      const saw = `${observer.rateHz.toFixed(1)}, with a longest gap of ${observer.longestGapMs} ms`;
      failIfAny(`processes are sampled ${leastRateHz} times a second`, [saw]);
    }
    return problems;
  }

  #entry(entry: Entry): void {
    this.#history.push({ what: 'entry', at: entry.at, entry });
    if (this.#zero === null || entry.at < this.#zero || !isTraced(entry)) return;
    const { at, host, module, message } = entry;
    this.#options.trace(`${this.#time(at)} ${host}/${module}: ${message}`);
  }

  #trace(text: string): void {
    this.#options.trace(`${this.#time(Date.now())} world: ${text}`);
  }

  #time(at: number): string {
    return this.#zero === null ? '-' : `${((at - this.#zero) / 1000).toFixed(3)}s`;
  }

  #zeroAt(): number {
    if (this.#zero === null) throw new Error('the run has not reached time 0');
    return this.#zero;
  }

  #scheduleMs(): number {
    return Date.now() - this.#zeroAt() - this.#behindMs;
  }
}

/** All times with steps or checks, in order, without duplicates. */
function moments(scenario: Scenario): number[] {
  const times = new Set<number>([scenario.durationMs]);
  for (const step of scenario.steps) times.add(step.atMs);
  for (const check of scenario.expect) {
    if ('atMs' in check) times.add(check.atMs);
    if (check.kind === 'never') times.add(check.fromMs).add(check.toMs);
  }
  return [...times].filter((atMs) => atMs <= scenario.durationMs).sort((a, b) => a - b);
}
