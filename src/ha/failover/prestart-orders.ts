// While the lease of a silent host runs out, the master plans where its VMs will restart, and has those hosts launch
// prestarted guests. That only saves time: the start is ordered and checked as without them.

import type { HostId, VmId } from '../../model/ids.ts';
import { tally } from '../../model/primitives/totals.ts';
import { haLimits } from '../limits.ts';
import { accessibilityOf, type FailoverContext } from './context.ts';
import { isHeldByDisarm } from './disarm.ts';
import type { Entry } from './entry.ts';
import type { RestartList } from './restart-list.ts';
import { RestartPlan } from './restart-plan.ts';

export class PrestartOrders {
  readonly #context: FailoverContext;
  readonly #restartList: RestartList;
  readonly #plan: RestartPlan;
  readonly #ordered = new Map<VmId, { readonly entry: Entry; readonly host: HostId }>();
  /** A failover gets one chance. */
  readonly #considered = new WeakSet<Entry>();

  constructor(context: FailoverContext, restartList: RestartList) {
    this.#context = context;
    this.#restartList = restartList;
    this.#plan = new RestartPlan(context);
  }

  advance(nowMs: number, mayPlace: boolean): void {
    const { entries } = this.#context;
    this.#withdraw();
    if (entries.size === 0) return this.#plan.discard();
    if (!mayPlace) return;
    const due = entries.inOrder().filter((it) => awaitsExpiry(it) && !this.#considered.has(it));
    if (due.length === 0) return;
    const plan = this.#plan.current(this.#restartList.capacities(), nowMs);
    const counts = tally([...this.#ordered.values()].map(({ host }) => host));
    for (const entry of due) {
      this.#considered.add(entry);
      const host = plan.hostOf(entry.vm);
      if (host === null) continue;
      const count = counts.get(host) ?? 0;
      if (count >= haLimits.prestartsPerHost || !this.#couldStart(entry)) continue;
      counts.set(host, count + 1);
      this.#order(entry, host, nowMs);
    }
  }

  #couldStart(entry: Entry): boolean {
    const { world } = this.#context;
    return (
      !isHeldByDisarm(world, entry) &&
      world.unmetDependency(entry.candidate) === null &&
      accessibilityOf(world, entry.vm).accessible
    );
  }

  #order(entry: Entry, host: HostId, nowMs: number): void {
    const { vm } = entry;
    const forMs = Math.ceil((entry.lock.expiresAtMs ?? nowMs) - nowMs) + haLimits.prestartKeptMs;
    entry.placement.prestartedOn = host;
    this.#ordered.set(vm, { entry, host });
    this.#context.outbox.push({
      kind: 'prestart',
      vm,
      host,
      forMs,
      ...(entry.lock.isFar && { isFar: true }),
    });
  }

  /** Forgets the guests that a start has taken, and discards those that none is about to take. */
  #withdraw(): void {
    const { entries, outbox } = this.#context;
    for (const [vm, { entry, host }] of this.#ordered) {
      const isCurrent = entries.get(vm) === entry;
      const isOnItsWay =
        entry.stage.name === 'waiting' ? awaitsExpiry(entry) : entry.target === null;
      if (isCurrent && isOnItsWay) continue;
      this.#ordered.delete(vm);
      entry.placement.prestartedOn = null;
      if (entry.target !== host) outbox.push({ kind: 'prestart', vm, host, forMs: 0 });
    }
  }
}

function awaitsExpiry({ stage, lock }: Entry): boolean {
  return stage.name === 'waiting' && stage.wait.reason === 'lock' && lock.expiresAtMs !== null;
}
