// The statistics of a lab run: counters, and the time of each stage of each VM restart. Guest starts and stops come
// from the processes, the hosts' decisions from their logs. `metadataSetsRefused` stays 0: only the simulator's
// alternative strategies refuse metadata writes.

import {
  counterOf,
  counterOfEvent,
  type Moments,
  momentOf,
  noCounts,
  noMoments,
} from '../../scenario/run-counts.ts';
import type { CounterName, RecoveryResult } from '../../scenario/scenario.ts';
import type { Entry } from './host-logs.ts';
import { type Change, type Instance, Instances, stoppedSince } from './instances.ts';

/** What happened, in milliseconds since 1970. */
export type RunEvent =
  | { readonly what: 'change'; readonly at: number; readonly change: Change }
  | { readonly what: 'entry'; readonly at: number; readonly entry: Entry }
  /** A fault hit these hosts: VMs that stop there from now on count as failed at this time. */
  | { readonly what: 'fault'; readonly at: number; readonly hosts: readonly string[] }
  /** A user powered the VM off, so its next start is not a recovery. */
  | { readonly what: 'switchedOff'; readonly at: number; readonly vm: string };

export interface RunRecord {
  readonly counters: Record<CounterName, number>;
  readonly recoveries: readonly RecoveryResult[];
}

/** Replays all that happened, in order of time. Counting begins at `zero`. */
export function recordOf(history: readonly RunEvent[], zero: number): RunRecord {
  const replay = new Replay(zero);
  for (const one of history.toSorted((a, b) => a.at - b.at)) replay.take(one);
  return replay;
}

class Replay implements RunRecord {
  readonly counters: Record<CounterName, number> = noCounts();
  readonly recoveries: RecoveryResult[] = [];
  readonly #zero: number;
  readonly #instances = new Instances();
  readonly #current = new Map<string, Instance>();
  readonly #moments = new Map<string, Moments>();
  readonly #faults: { readonly at: number; readonly hosts: ReadonlySet<string> }[] = [];
  readonly #switchedOff = new Set<string>();
  /** VMs whose guest was placed and reported before its process was seen, with the time of that report. */
  readonly #readyEarly = new Map<string, number>();

  constructor(zero: number) {
    this.#zero = zero;
  }

  take(one: RunEvent): void {
    if (one.what === 'change') this.#changed(one.change);
    else if (one.what === 'entry') this.#onLogEntry(one.entry);
    else if (one.what === 'switchedOff') this.#switchedOff.add(one.vm);
    else if (one.hosts.length > 0) this.#faults.push({ at: one.at, hosts: new Set(one.hosts) });
  }

  #onLogEntry({ event, point, vm, at }: Entry): void {
    if (at < this.#zero) return;
    const counter = counterOf[point ?? ''] ?? counterOfEvent[event ?? ''];
    if (counter !== undefined) this.counters[counter] += 1;
    if (event === null || vm === null) return;
    const atMs = Math.round(at - this.#zero);
    if (event === 'failover.detected') {
      this.#moments.set(vm, { ...noMoments });
      this.#readyEarly.delete(vm);
    }
    const moment = momentOf[event];
    const moments = this.#moments.get(vm);
    if (moment !== undefined && moments !== undefined) moments[moment] = atMs;
    if (event === 'vm.ready') this.#ready(vm, atMs);
  }

  #changed(change: Change): void {
    const instance = this.#instances.take(change);
    const { vm, state, at } = change;
    const known = this.#current.get(vm);
    if (known !== instance) {
      if (state !== 'running') return;
      if (instance.hasMigratedIn) this.#migrated(instance, at, known);
      else this.#began(instance, at, known);
      return;
    }
    if (at < this.#zero) return;
    if (state === 'paused') this.counters.pauses += 1;
    if (state === 'running' && instance.states.at(-2)?.state === 'paused')
      this.counters.resumes += 1;
  }

  #migrated(instance: Instance, at: number, source: Instance | undefined): void {
    this.#current.set(instance.vm, instance);
    // The guard pauses the source in every hand-over.
    const last = source?.states.findLast(({ state }) => state !== 'gone');
    if (at >= this.#zero && last?.state === 'paused') this.counters.pauses -= 1;
  }

  #began(instance: Instance, at: number, before: Instance | undefined): void {
    const { vm } = instance;
    this.#current.set(vm, instance);
    const isByUser = this.#switchedOff.delete(vm);
    const moments = this.#moments.get(vm) ?? noMoments;
    this.#moments.delete(vm);
    const readyAtMs = this.#readyEarly.get(vm) ?? null;
    this.#readyEarly.delete(vm);
    if (at < this.#zero || before === undefined || isByUser) return;
    this.recoveries.push({
      vm,
      from: before.host,
      to: instance.host,
      failedAtMs: this.#failedAtMs(before.host, stoppedSince(before) ?? at),
      ...moments,
      startedAtMs: Math.min(Math.round(at - this.#zero), readyAtMs ?? Number.POSITIVE_INFINITY),
      guestReadyAtMs: readyAtMs,
    });
  }

  #failedAtMs(host: string, stoodAt: number): number {
    const fault = this.#faults.findLast((one) => one.at <= stoodAt && one.hosts.has(host));
    return Math.round((fault?.at ?? stoodAt) - this.#zero);
  }

  #ready(vm: string, atMs: number): void {
    const index = this.recoveries.findLastIndex((one) => one.vm === vm);
    const found = this.recoveries[index];
    if (typeof this.#moments.get(vm)?.placedAtMs === 'number') this.#readyEarly.set(vm, atMs);
    else if (found !== undefined && found.guestReadyAtMs === null)
      this.recoveries[index] = { ...found, guestReadyAtMs: atMs };
  }
}
