// Counts the time of the snapshots that have an expiry, and begins their removal when it is over. Every host watches every VM. See
// docs/internals/protocols/snapshot-expiry.md.

import { asHoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { agingStepMs, type Sighting, sighted, uncountedMs } from '../../model/primitives/aging.ts';
import { backoffMs } from '../../model/primitives/backoff.ts';
import { assertNotReverting } from '../../model/snapshots/chain.ts';
import { withState } from '../../model/snapshots/edits.ts';
import {
  type ExpiringSnapshot,
  type ExpiryAges,
  expiringSnapshots,
  expiryAgesKey,
  expiryId,
  expiryObstacle,
} from '../../model/storage/snapshot-expiry.ts';
import { runnerService, type VmSpec } from '../../model/vm/vm.ts';
import type { Job } from '../../ports/jobs.ts';
import { forEachOf } from '../../ports/slices.ts';
import { knownValue, knownValues } from '../../storage/api/metadata.ts';
import type { ExpiryState } from '../api.ts';
import { moveStateIn, type RunnerContext } from '../context.ts';
import { mergesOf } from './merge.ts';
import type { SnapshotVm } from './participant.ts';

const intervalMs = 10_000;
/** Snapshots that were taken in one batch expire together, and their merges must not all begin at once. */
const attemptsPerRound = 4;
const retry = { minMs: 1.5 * intervalMs, maxMs: 600_000 };

/** Runs the work only if nothing else wants the VM. */
type HoldIfIdle = (vm: VmId, work: (held: SnapshotVm) => Promise<void>) => Promise<unknown>;

interface Attempts {
  /** Infinity while one is under way. */
  nextAtMs: number;
  count: number;
  hasReported: boolean;
}

export class SnapshotExpiries {
  readonly #context: RunnerContext;
  readonly #holdIfIdle: HoldIfIdle;
  /** By VM, and then by `expiryId`. */
  readonly #sightings = new Map<VmId, ReadonlyMap<string, Sighting>>();
  /** By VM and `expiryId`, for the snapshots that are due. */
  #attempts = new Map<string, Attempts>();

  constructor(context: RunnerContext, holdIfIdle: HoldIfIdle) {
    this.#context = context;
    this.#holdIfIdle = holdIfIdle;
  }

  /** Call it once the guests of an earlier daemon are adopted. */
  watch(): void {
    const { storage, jobs } = this.#context;
    const job = jobs.start('snapshot-expiry', {
      intervalMs,
      isWanted: () => this.#sightings.size > 0,
      run: (job) => this.#round(job),
    });
    const look = (vms: readonly VmId[]): void => {
      for (const vm of vms) this.#note(vm);
      job.wake();
    };
    storage.watchMetadata(runnerService, look);
    look(knownValues(storage, runnerService, expiryAgesKey).map(({ vm }) => vm));
  }

  /** Null: the snapshot does not expire, or is being created or removed. */
  stateOf(vm: VmId, id: number): ExpiryState | null {
    const { storage } = this.#context;
    const spec = storage.vm(vm)?.spec;
    const snapshot = spec && expiringSnapshots(spec).find((one) => one.id === id);
    if (spec === undefined || snapshot === undefined) return null;
    const obstacle = expiryObstacle(spec, moveStateIn(storage, vm), id);
    return { leftMs: this.#leftMs(vm, snapshot), obstacle };
  }

  #leftMs(vm: VmId, snapshot: ExpiringSnapshot): number {
    const seen = this.#sightings.get(vm)?.get(expiryId(snapshot));
    const ageMs = seen ? seen.agedMs + uncountedMs(seen, this.#context.clock.now()) : 0;
    return snapshot.expiry.afterMs - ageMs;
  }

  #note(vm: VmId): void {
    const { storage, clock } = this.#context;
    const ages = (knownValue(storage, runnerService, expiryAgesKey, vm) ?? {}) as ExpiryAges;
    const before = this.#sightings.get(vm);
    const seen = Object.entries(ages).map(
      ([id, agedMs]) => [id, sighted(before?.get(id), agedMs, clock.now())] as const,
    );
    if (seen.length === 0) this.#sightings.delete(vm);
    else this.#sightings.set(vm, new Map(seen));
  }

  async #round(job: Job): Promise<void> {
    const { self, storage, clock } = this.#context;
    // The hosts count one after the other, so that usually only the first has to write.
    const counters = storage.hosts().filter(({ reachable }) => reachable);
    const earlier = counters.filter(({ host }) => host < self).length;
    const stepMs = agingStepMs + 3 * intervalMs * earlier;
    const attempts = new Map<string, Attempts>();
    const aging: VmId[] = [];
    let begun = 0;
    const visit = (vm: VmId): void => {
      // No listener hears of a removal.
      if (storage.vm(vm) === null) return void this.#sightings.delete(vm);
      const seen = [...(this.#sightings.get(vm)?.values() ?? [])];
      if (seen.some((one) => uncountedMs(one, clock.now()) >= stepMs)) aging.push(vm);
      for (const snapshot of this.#due(vm)) {
        const key = `${vm}/${expiryId(snapshot)}`;
        const own = this.#attempts.get(key) ?? { nextAtMs: 0, count: 0, hasReported: false };
        attempts.set(key, own);
        if (begun === attemptsPerRound || clock.now() < own.nextAtMs) continue;
        begun += 1;
        void job.attempt(vm, () => this.#attempt(vm, snapshot, own));
      }
    };
    const vms = [...this.#sightings.keys()];
    await job.inSlices(forEachOf(vms, (vm) => void job.contain(vm, () => visit(vm))));
    this.#attempts = attempts;
    for (const vm of aging) if (!job.isStopped) await job.attempt(vm, () => this.#addTime(vm));
  }

  /** It fails if another host has counted the same time. */
  async #addTime(vm: VmId): Promise<void> {
    const { storage, clock } = this.#context;
    const seen = [...(this.#sightings.get(vm) ?? [])];
    const { values } = storage.getMetadata(runnerService, expiryAgesKey, [vm], 'namespace');
    if (seen.length === 0 || values.length === 0) return;
    const expected = Object.fromEntries(seen.map(([id, { agedMs }]) => [id, agedMs]));
    const ages = seen.map(([id, one]) => [id, one.agedMs + uncountedMs(one, clock.now())]);
    await storage.setMetadata(vm, runnerService, expiryAgesKey, Object.fromEntries(ages), {
      expected,
    });
  }

  /** The snapshots that this host may remove now. The guest of another host keeps its lock, even if that host is away. */
  #due(vm: VmId): ExpiringSnapshot[] {
    const { self, kind, storage } = this.#context;
    const view = storage.vm(vm);
    if (kind === 'witness' || view?.lifecycle !== 'ready') return [];
    const { spec, lock } = view;
    if (lock.holder !== null && lock.holder !== self && lock.use === undefined) return [];
    return expiringSnapshots(spec).filter(
      (one) => this.#leftMs(vm, one) <= 0 && this.stateOf(vm, one.id)?.obstacle === null,
    );
  }

  async #attempt(vm: VmId, snapshot: ExpiringSnapshot, attempts: Attempts): Promise<void> {
    const { storage, clock, emit } = this.#context;
    attempts.nextAtMs = Number.POSITIVE_INFINITY;
    try {
      await this.#holdIfIdle(vm, (held) => this.#beginRemoval(held, snapshot));
    } catch (error) {
      attempts.count += 1;
      const name = storage.vm(vm)?.name;
      if (attempts.hasReported || name === undefined) return;
      attempts.hasReported = true;
      const text = `Snapshot ${snapshot.name} of VM ${name} has expired, but cannot be removed yet: ${asHoldfastError(error).message}`;
      emit('snapshot.expiryDelayed', text, { vm, name }, { snapshot: snapshot.name });
    } finally {
      // A VM that is only busy skips a round, which leaves that round's attempts to others.
      attempts.nextAtMs = clock.now() + backoffMs(retry, attempts.count);
    }
  }

  /** The commit changes nothing if a user has changed the expiry meanwhile, and is refused if it would break an item of the recycle bin. */
  async #beginRemoval(held: SnapshotVm, snapshot: ExpiringSnapshot): Promise<void> {
    const { storage, log, emit } = this.#context;
    const { vm, objects } = held;
    const { id, name } = snapshot;
    const isDue = (spec: VmSpec): boolean =>
      expiringSnapshots(spec).some((one) => expiryId(one) === expiryId(snapshot)) &&
      expiryObstacle(spec, moveStateIn(storage, vm), id) === null;
    if (!isDue(objects.spec)) return;
    assertNotReverting(objects.spec);
    for (const merge of mergesOf(this.#context, held, snapshot)) await merge.check();
    held.assertWanted();
    await objects.edit((spec) =>
      isDue(spec) ? withState(spec, id, 'ready', { state: 'removing' }) : spec,
    );
    if (objects.spec.snapshots?.find((one) => one.id === id)?.state !== 'removing') return;
    const text = `Snapshot ${name} of VM ${held.name} has expired, and is being removed`;
    log.info(text, { vm });
    emit('snapshot.expired', text, held, { snapshot: name });
  }
}
