// The clean shutdown of this host, as a state machine: migrate the guests, shut down those that are left, and wait
// while other hosts need this one. Each phase has a time limit. Nothing is stored, so the next boot ends it.

import { HoldfastError } from '../../../model/errors.ts';
import { shutdownMigrateMs } from '../../../model/ha/evacuation.ts';
import type { Migration } from '../../../model/ha/migration.ts';
import type { VmId } from '../../../model/ids.ts';
import { passedDevicesText } from '../../../model/passthrough/immobility.ts';
import { sum } from '../../../model/primitives/totals.ts';
import { hasPartialReplicas } from '../../../model/settings/settings.ts';
import { isReadOnlyObject } from '../../../model/snapshots/dependence.ts';
import { someOf, type Work } from '../../../ports/slices.ts';
import type { HostShutdownReply } from '../../../schema/cluster/maintenance.ts';
import type { ObjectView } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';
import { isOnHaNetwork } from '../../services/vm/views.ts';
import type { ShutdownRequest } from './cluster-shutdown.ts';
import type { Drainer } from './drainer.ts';
import { installingHosts } from './installing.ts';
import { OrderedStop } from './ordered-stop.ts';
import { findBlockers } from './stop-check.ts';
import type { TemporaryProtection } from './temporary-protection.ts';

/** Together with the time for migrations, they must stay below `TimeoutStopSec` of holdfast-shutdown.service. */
const stopMs = 120_000;
const waitMs = 120_000;
/** How long a killed guest may take to leave the list. */
const teardownMs = 15_000;
/** How long all remaining guests must be blocked before they are shut down: a target may be about to return. */
const blockedMs = 10_000;
/** Past its first time limit, the migration of the guests ends after this long without progress. */
const patienceMs = 60_000;
/** A guest whose memory was sent this often, in all its attempts, is unlikely to arrive soon. */
const maxUsefulPasses = 3;
/** The check of all objects is too costly for every step. */
const resyncCheckMs = 2000;

type Phase =
  | {
      readonly name: 'migrating';
      /** Progress moves it, up to `latestMs`. */
      untilMs: number;
      readonly latestMs: number;
      blockedSinceMs: number | null;
    }
  | { readonly name: 'stopping'; readonly untilMs: number; readonly stop: OrderedStop }
  | Waiting
  | { readonly name: 'done' };

interface Waiting {
  readonly name: 'waiting';
  readonly untilMs: number;
  checkAtMs: number;
  awaitsVotes: boolean;
  /** The result of the `checkStorage` before this step. */
  isStorageClear?: boolean;
}

interface Run {
  phase: Phase;
  /** From then on, what keeps a guest from migrating is cancelled. The other half of the time is for the migration. */
  readonly hastenAtMs: number;
  /** All guests that the host has had since the shutdown began, with their names. */
  readonly guests: Map<VmId, string>;
  /** Why guests could not move. */
  readonly problems: Map<VmId, string>;
  readonly migrated: Set<VmId>;
  /** By the id of each migration of a guest. */
  readonly sentBytes: Map<VmId, Map<string, number>>;
  readonly callers: {
    resolve(status: HostShutdownReply): void;
    reject(error: HoldfastError): void;
  }[];
}

/** Counts what the migration has sent. The source aborts one that sends nothing, so one that is copying moves data. */
function makesProgress({ sentBytes }: Run, { id, vm, phase, progress }: Migration): boolean {
  if (progress === null || (phase !== 'copying' && phase !== 'switching')) return false;
  const attempts = sentBytes.getOrInsert(vm, new Map()).set(id, progress.sentBytes);
  return sum([...attempts.values()]) < maxUsefulPasses * progress.totalBytes;
}

export class HostShutdown {
  readonly #context: HostContext;
  readonly #drainer: Drainer;
  readonly #protection: TemporaryProtection;
  #run: Run | null = null;

  constructor(context: HostContext, drainer: Drainer, protection: TemporaryProtection) {
    this.#context = context;
    this.#drainer = drainer;
    this.#protection = protection;
  }

  get phase(): HostShutdownReply['phase'] {
    return this.#run?.phase.name ?? 'none';
  }

  /** Begins the shutdown or joins it. `advance` does the work. */
  async begin(request: ShutdownRequest): Promise<HostShutdownReply> {
    const { timeoutMs = shutdownMigrateMs, maxTimeoutMs = timeoutMs } = request;
    const { self, runner, clock, emit } = this.#context;
    if (this.phase === 'done') return this.status();
    if (this.#run === null) emit('host.shuttingDown', `${self} is shutting down`);
    this.#run ??= {
      phase: {
        name: 'migrating',
        untilMs: clock.now() + timeoutMs,
        latestMs: clock.now() + maxTimeoutMs,
        blockedSinceMs: null,
      },
      hastenAtMs: clock.now() + timeoutMs / 2,
      guests: new Map(runner.running().map(({ vm, name }) => [vm, name])),
      problems: new Map(),
      migrated: new Set(),
      sentBytes: new Map(),
      callers: [],
    };
    const { callers } = this.#run;
    return new Promise((resolve, reject) => void callers.push({ resolve, reject }));
  }

  /** `why` is what the callers of `begin` are told. */
  cancel(why: string): void {
    for (const { reject } of this.#run?.callers ?? []) reject(new HoldfastError('stopped', why));
    this.#run = null;
  }

  /** A guest has left this host alive. */
  migrated(vm: VmId): void {
    if (this.#run?.guests.has(vm) !== true) return;
    this.#run.migrated.add(vm);
    this.#extend(this.#run.phase);
  }

  status(): HostShutdownReply {
    const host = this.#context.self;
    const run = this.#run;
    if (run === null) return { host, phase: 'none', vms: [], migrated: [], stopped: [] };
    const vms = this.#drainer.remaining();
    const gone = [...run.guests].filter(([vm]) => !vms.some((it) => it.vm === vm));
    return {
      host,
      phase: run.phase.name,
      vms,
      migrated: gone.filter(([vm]) => run.migrated.has(vm)).map(([, name]) => name),
      stopped: gone
        .filter(([vm]) => !run.migrated.has(vm))
        .map(([vm, name]) => ({ name, reason: run.problems.get(vm) ?? 'it was being stopped' })),
      ...(installingHosts(this.#context).includes(host) && { isInstalling: true }),
    };
  }

  /** Must precede each `advance` in the phase `waiting`. It is apart from that because it looks at all VMs. */
  *checkStorage(): Work<void> {
    const phase = this.#run?.phase;
    if (phase?.name !== 'waiting') return;
    phase.isStorageClear = false;
    phase.isStorageClear = !this.#isNeededByHosts() && !(yield* this.#isNeededByObjects(phase));
  }

  /** Returns whether work is left. */
  advance(): boolean {
    const { self, runner, storage, emit } = this.#context;
    const run = this.#run;
    if (run === null || run.phase.name === 'done') return false;
    for (const { vm, name } of runner.running()) {
      run.guests.set(vm, name);
      const devices = passedDevicesText(storage.vm(vm)?.activeSpec ?? {});
      if (devices !== null) run.problems.set(vm, devices);
    }
    for (const migration of runner.migrations.list())
      if (makesProgress(run, migration)) this.#extend(run.phase);
    run.phase = this.#next(run, run.phase);
    if (run.phase.name !== 'done') return true;
    const status = this.status();
    const guests = `${status.migrated.length} migrated, ${status.stopped.length} shut down`;
    const state = status.isInstalling
      ? 'is still installing an update'
      : 'is ready to be powered off';
    emit('host.drained', `${self} ${state}; its guests: ${guests}`);
    for (const { resolve } of run.callers.splice(0)) resolve(status);
    return false;
  }

  #extend(phase: Phase): void {
    if (phase.name !== 'migrating') return;
    const wantedMs = Math.min(phase.latestMs, this.#context.clock.now() + patienceMs);
    phase.untilMs = Math.max(phase.untilMs, wantedMs);
  }

  #next(run: Run, phase: Exclude<Phase, { name: 'done' }>): Phase {
    const { self, runner, clock } = this.#context;
    const nowMs = clock.now();
    const isLate = nowMs >= phase.untilMs;
    if (phase.name === 'waiting')
      return isLate || (phase.isStorageClear && !this.#isNeededByHosts())
        ? { name: 'done' }
        : phase;
    const isEmpty = runner.running().length + runner.incoming().length === 0;
    if (isEmpty || (isLate && phase.name === 'stopping')) {
      return { name: 'waiting', untilMs: nowMs + waitMs, checkAtMs: nowMs, awaitsVotes: true };
    }
    if (phase.name === 'stopping') {
      phase.stop.advance();
      return phase;
    }
    if (nowMs >= run.hastenAtMs) runner.operations.hastenMigrations(`${self} is shutting down`);
    const remaining = this.#drainer.remaining();
    const isBlocked = remaining.every(({ state }) => state === 'blocked');
    phase.blockedSinceMs = isBlocked ? (phase.blockedSinceMs ?? nowMs) : null;
    if (!isLate && nowMs - (phase.blockedSinceMs ?? Infinity) < blockedMs) return phase;
    for (const { vm, problem } of remaining) {
      run.problems.set(vm, problem ?? 'it was not migrated in time');
    }
    const stop = new OrderedStop(this.#context, {
      totalMs: stopMs,
      guests: () => runner.running(),
      prepare: (row) => this.#protection.begin(row, 'host'),
    });
    return { name: 'stopping', untilMs: nowMs + stopMs + teardownMs, stop };
  }

  /** Whether this host has yet to step down as master, has votes and replicas that guests need which are shutting down
   * elsewhere, or is installing an update. */
  #isNeededByHosts(): boolean {
    const { self, ha } = this.#context;
    if (installingHosts(this.#context).includes(self)) return true;
    const others = this.#others();
    const hasSuccessor = others.some((it) => it.memoryBytes > 0 && it.drain !== 'shutdown');
    if (hasSuccessor && (ha.master() ?? self) === self) return true;
    const isStopping = ({ drain }: (typeof others)[number]) =>
      drain === 'shutdown' || drain === 'clusterShutdown';
    return others.some((it) => isStopping(it) && it.running.length > 0);
  }

  #others() {
    const { self, ha, timings } = this.#context;
    return ha.hosts().filter((it) => it.host !== self && isOnHaNetwork(it, timings));
  }

  /** Whether this host is the source of a resynchronisation, or awaits a partial replica or the retreat of its votes. */
  *#isNeededByObjects(phase: Waiting): Work<boolean> {
    const { self, storage, clock, timings } = this.#context;
    const waitedMs = clock.now() - (phase.untilMs - waitMs);
    // The host that moves the votes may see no gain in it, or hold the retreat back.
    phase.awaitsVotes &&= waitedMs < timings.retreatDelayMs && (yield* storage.isRetreatDue());
    if (phase.awaitsVotes) return true;
    if (this.#others().every(({ running }) => running.length === 0)) return false;
    if (clock.now() < phase.checkAtMs) return true;
    phase.checkAtMs = clock.now() + resyncCheckMs;
    // A partial replica that has not appeared by then has no place to go.
    const mayAppear = waitedMs < 1.5 * timings.repairIntervalMs;
    if (yield* awaitsPartialReplica(this.#context, mayAppear)) return true;
    return (yield* findBlockers(this.#context, [self])).some(({ isResyncing }) => isResyncing);
  }
}

/** Whether a partial replica for one of this host's replicas is being filled. With `orMissing`, also whether one has yet to be made. */
function* awaitsPartialReplica(context: HostContext, orMissing: boolean): Work<boolean> {
  const { self, ha, storage, settings } = context;
  if (!hasPartialReplicas(settings)) return false;
  const awaits = ({ components, partials = [] }: ObjectView): boolean => {
    const active = components.filter(({ state }) => state === 'active');
    return active.some(({ host, stripe }) => {
      if (host !== self || active.filter((one) => one.stripe === stripe).length !== 2) return false;
      const partial = partials.find((one) => one.stripe === stripe);
      return partial === undefined ? orMissing : partial.state === 'incomplete';
    });
  };
  const running = ha.hosts().flatMap((host) => host.running.map(({ vm }) => vm));
  return yield* someOf(yield* storage.vmsStoredOn([self], running), (vm) => {
    const spec = storage.vm(vm)?.spec;
    if (spec === undefined) return false;
    return storage.objects(vm).some((one) => awaits(one) && !isReadOnlyObject(spec, one.name));
  });
}
