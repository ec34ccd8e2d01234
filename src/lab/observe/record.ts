// The statistics of a lab run: counters, and the time of each stage of each VM restart. Guest starts and stops come
// from the processes, the hosts' decisions from their logs. `metadataSetsRefused` stays 0: only the simulator's
// alternative strategies refuse metadata writes.

import { RunCounts } from '../../scenario/run-counts.ts';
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

/** Replays all that happened, in order of time. Counting begins at `zero`. */
export function recordOf(history: readonly RunEvent[], zero: number): RunCounts {
  const replay = new Replay(zero);
  for (const one of history.toSorted((a, b) => a.at - b.at)) replay.take(one);
  return replay;
}

class Replay extends RunCounts {
  readonly #zero: number;
  readonly #instances = new Instances();
  readonly #current = new Map<string, Instance>();
  /** VMs whose guest was placed and reported before its process was seen, with the time of that report. */
  readonly #readyEarly = new Map<string, number>();

  constructor(zero: number) {
    super();
    this.#zero = zero;
  }

  take(one: RunEvent): void {
    if (one.what === 'change') this.#changed(one.change);
    else if (one.what === 'entry') this.#onLogEntry(one.entry);
    else if (one.what === 'switchedOff') this.switchedOff(one.vm);
    else this.fault(one.at - this.#zero, one.hosts);
  }

  #onLogEntry({ event, point, vm, at }: Entry): void {
    if (at < this.#zero) return;
    this.count(point ?? event ?? '');
    if (event === null || vm === null) return;
    const atMs = Math.round(at - this.#zero);
    if (event === 'failover.detected') this.#readyEarly.delete(vm);
    if (event === 'vm.ready' && this.isPlaced(vm)) this.#readyEarly.set(vm, atMs);
    else this.noteEvent(vm, event, atMs);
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
    // The guard pauses the source in every lock transfer.
    const last = source?.states.findLast(({ state }) => state !== 'gone');
    if (at >= this.#zero && last?.state === 'paused') this.counters.pauses -= 1;
  }

  #began(instance: Instance, at: number, before: Instance | undefined): void {
    const { vm } = instance;
    this.#current.set(vm, instance);
    const readyAtMs = this.#readyEarly.get(vm) ?? null;
    this.#readyEarly.delete(vm);
    const atMs = Math.min(Math.round(at - this.#zero), readyAtMs ?? Number.POSITIVE_INFINITY);
    const former =
      at < this.#zero || before === undefined
        ? null
        : { host: before.host, stoppedAtMs: (stoppedSince(before) ?? at) - this.#zero };
    const isRecovery = this.noteStart(vm, instance.host, atMs, former);
    if (isRecovery && readyAtMs !== null) this.noteEvent(vm, 'vm.ready', readyAtMs);
  }
}
