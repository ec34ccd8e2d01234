// The statistics of a run: counters, and the time of each stage of each VM restart. Times count from time 0.

import type { EventType } from '../model/events.ts';
import { type CounterName, counterNames, type RecoveryResult } from './scenario.ts';

type Moment = 'detectedAtMs' | 'lockFreeAtMs' | 'accessibleAtMs' | 'placedAtMs';
type Moments = Record<Moment, number | null>;

const momentOf: Partial<Record<EventType, Moment>> = {
  'failover.detected': 'detectedAtMs',
  'failover.lockFree': 'lockFreeAtMs',
  'failover.accessible': 'accessibleAtMs',
  'failover.placed': 'placedAtMs',
};

const noMoments: Moments = {
  detectedAtMs: null,
  lockFreeAtMs: null,
  accessibleAtMs: null,
  placedAtMs: null,
};

/** The counter of each point of the protocols, and of each event. */
const counterOf: Readonly<Record<string, CounterName>> = {
  'ha.restarting': 'restartAttempts',
  'ha.restartFailed': 'restartAttemptsFailed',
  'ha.elected': 'elections',
  'ha.metadataGet': 'metadataGets',
  'protection.set': 'metadataSets',
  'vm.migrated': 'migrations',
  'vm.migrationFailed': 'migrationsFailed',
};

type Counters = Record<CounterName, number>;

/** A guest's former instance: its host, and when it stopped running. */
interface Former {
  readonly host: string;
  readonly stoppedAtMs: number;
}

export class RunCounts {
  readonly counters = Object.fromEntries(counterNames.map((name) => [name, 0])) as Counters;
  readonly recoveries: RecoveryResult[] = [];
  readonly #moments = new Map<string, Moments>();
  readonly #faults: { readonly atMs: number; readonly hosts: readonly string[] }[] = [];
  readonly #switchedOff = new Set<string>();

  /** VMs that stop on these hosts from now on count as failed at this time. */
  fault(atMs: number, hosts: readonly string[]): void {
    this.#faults.push({ atMs, hosts });
  }

  /** A user has powered the VM off, so its next start is not a recovery. */
  switchedOff(vm: string): void {
    this.#switchedOff.add(vm);
  }

  protected count(pointOrEvent: string): void {
    const counter = counterOf[pointOrEvent];
    if (counter !== undefined) this.counters[counter] += 1;
  }

  protected noteEvent(vm: string, type: EventType, atMs: number): void {
    if (type === 'failover.detected') this.#moments.set(vm, { ...noMoments });
    const moment = momentOf[type];
    const moments = this.#moments.get(vm);
    if (moment !== undefined && moments !== undefined) moments[moment] = atMs;
    if (type !== 'vm.ready') return;
    const index = this.recoveries.findLastIndex((one) => one.vm === vm);
    const found = this.recoveries[index];
    if (found?.guestReadyAtMs === null) this.recoveries[index] = { ...found, guestReadyAtMs: atMs };
  }

  /** Whether HA has placed the VM, and its guest has not been seen to start yet. */
  protected isPlaced(vm: string): boolean {
    return typeof this.#moments.get(vm)?.placedAtMs === 'number';
  }

  /** Returns whether the start is a recovery. */
  protected noteStart(vm: string, to: string, atMs: number, former: Former | null): boolean {
    const isByUser = this.#switchedOff.delete(vm);
    const moments = this.#moments.get(vm) ?? noMoments;
    this.#moments.delete(vm);
    if (former === null || isByUser) return false;
    const { host, stoppedAtMs } = former;
    const fault = this.#faults.findLast((it) => it.atMs <= stoppedAtMs && it.hosts.includes(host));
    this.recoveries.push({
      vm,
      from: host,
      to,
      failedAtMs: Math.round(fault?.atMs ?? stoppedAtMs),
      ...moments,
      startedAtMs: atMs,
      guestReadyAtMs: null,
    });
    return true;
  }
}
