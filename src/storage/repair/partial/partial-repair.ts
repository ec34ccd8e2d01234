// Adds and removes the partial replicas of the disks that this host has open. That takes moments and cannot wait for
// hours, so it runs beside the steps of repair. docs/internals/protocols/partial-replicas.md.

import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import { componentId, type HostId, type ObjectId, type StoreId } from '../../../model/ids.ts';
import { backoffMs } from '../../../model/primitives/backoff.ts';
import type { Component, DiskRecord, PartialReplica } from '../../../model/record.ts';
import type { Job } from '../../../ports/jobs.ts';
import { forEachOf, type Work } from '../../../ports/slices.ts';
import type { MissingCopy, SecondCopies } from '../../api/second-copies.ts';
import { partialSuffix } from '../../block/orphans.ts';
import type { DirectoryParts } from '../../directory/parts.ts';
import type { FailingReplicas } from '../../disk/failing-replicas.ts';
import type { OpenDisk } from '../../disk/open-disk.ts';
import type { ServedDisks } from '../../export/served-disks.ts';
import type { Heartbeats } from '../../lock/heartbeat.ts';
import { partialBytes } from '../../mirror/partial/partial-copy.ts';
import { RemoteComponents, type RemoteComponentsOptions } from '../remote-components.ts';
import { outOfSync } from '../replica-space.ts';
import type { Target } from '../targets.ts';
import {
  hasClient,
  irreplaceableBase,
  isReadOnly,
  missingCopy,
  type PartialView,
  partialTarget,
  reasonToRemove,
  replicasOf,
  stripesOf,
  wantedBases,
} from './partial-plan.ts';
import { type BlockedRebuild, isBlockedByPartial } from './room-for-rebuild.ts';

const maxRunning = 32;
/** Between two creations for one stripe. Each copies what the base has missed, so one that keeps failing must slow down. */
const retry = { minMs: 4000, maxMs: 600_000 };
/** A disk gets no new partial replica for this long after one has given way, so that the rebuild is placed first. */
const giveWayMs = 60_000;

interface PartialRepairOptions
  extends Omit<RemoteComponentsOptions, 'openDisk'>,
    Omit<PartialView, 'awayMs'>,
    Pick<DirectoryParts, 'log' | 'jobs' | 'random' | 'directory' | 'isReachable' | 'isMember'> {
  readonly disks: Pick<ServedDisks, 'openDisk' | 'openDisks'>;
  readonly heartbeats: Pick<Heartbeats, 'lastFrom' | 'isReachable'>;
  readonly failingReplicas: Pick<FailingReplicas, 'hasFailedFor'>;
  /** The cluster's setting allows partial replicas. */
  readonly isOn: () => boolean;
}

interface Attempts {
  readonly count: number;
  readonly atMs: number;
  /** A partial replica that went because the disk grew has not failed. */
  readonly sizeBytes: number;
}

export class PartialRepair implements SecondCopies {
  readonly job: Job;
  readonly #options: PartialRepairOptions;
  readonly #view: PartialView;
  /** No operation waits for a removed host. Its partial replicas stay all the same, because its drives may be adopted. */
  readonly #operationsView: PartialView;
  readonly #remote: RemoteComponents;
  readonly #running = new Set<OpenDisk>();
  readonly #hurried = new WeakSet<OpenDisk>();
  /** The attempts to create a partial replica, keyed by disk and stripe. */
  readonly #attempts = new WeakMap<OpenDisk, Map<number, Attempts>>();
  readonly #gaveWayAtMs = new Map<ObjectId, number>();
  readonly #failedSinceMs = new Map<StoreId, { readonly host: HostId; readonly atMs: number }>();

  constructor(options: PartialRepairOptions) {
    this.#options = options;
    this.#view = { ...options, awayMs: (place) => this.#awayMs(place) };
    this.#operationsView = {
      ...this.#view,
      isDead: (place) => !options.isMember(place.host) || options.isDead(place),
    };
    this.#remote = new RemoteComponents({
      ...options,
      openDisk: (record) => options.disks.openDisk(record),
    });
    this.job = options.jobs.add('partial-replicas', {
      intervalMs: options.timings.repairIntervalMs,
      atTick: true,
      run: (job) => job.inSlices(this.#round()),
    });
  }

  missing(object: ObjectId): MissingCopy | null {
    const { directory, disks, failingReplicas } = this.#options;
    const record = directory.disk(object);
    if (record === null || !this.#isOnFor(record)) return null;
    const disk = disks.openDisk(record);
    return missingCopy(this.#operationsView, record, {
      isResyncing: disk?.resync() != null,
      isFailing: ({ id }) =>
        failingReplicas.hasFailedFor(id, 0) || disk?.refusedReplicas().includes(id) === true,
    });
  }

  isMirrored(object: ObjectId): boolean {
    const record = this.#options.directory.disk(object);
    if (record === null) return false;
    return stripesOf(record).some(
      (stripe) =>
        replicasOf(record, stripe).filter((one) => !this.#operationsView.isDead(one)).length > 1,
    );
  }

  hurry(object: ObjectId): void {
    const record = this.#options.directory.disk(object);
    const disk = record && this.#options.disks.openDisk(record);
    if (disk) this.#hurried.add(disk);
  }

  /** Whether a disk that nobody has open has writes with one copy, and would get a partial replica if it were opened. */
  isWanted(record: DiskRecord): boolean {
    const view = this.#view;
    const isWanted = (stripe: number): boolean =>
      record.partials?.some((one) => one.stripe === stripe) !== true &&
      wantedBases(view, record, stripe).some(({ id }) => !record.inSync.includes(id)) &&
      partialTarget(view, record, stripe) !== null;
    return this.#isOnFor(record) && stripesOf(record).some(isWanted);
  }

  /** Call this before a change that removes the disk's partial replicas. */
  assertReplaceable(record: DiskRecord): void {
    const base = this.#isOnFor(record) ? irreplaceableBase(this.#operationsView, record) : null;
    if (base === null) return;
    const text = `${record.name} would lose the second copy of its latest writes: its partial replica cannot grow, and no new one can be made now`;
    const hint = `Try again when it has two replicas in sync. The one on ${base.host} is not.`;
    throw new HoldfastError('conflict', text, { hint });
  }

  /** Removes the stripe's partial replica if the rebuild needs only its space. A whole replica also protects the disk if the
   * base never returns. */
  async giveWayTo(rebuild: BlockedRebuild): Promise<void> {
    const { clock, disks } = this.#options;
    const { record, stripe } = rebuild;
    if (!(await isBlockedByPartial(this.#options, rebuild))) return;
    this.#gaveWayAtMs.set(record.id, clock.now());
    const partial = record.partials?.find((one) => one.stripe === stripe);
    if (partial !== undefined)
      await disks.openDisk(record)?.removePartial(partial.id, 'a whole replica needs its space');
  }

  #isOnFor(record: DiskRecord): boolean {
    return this.#options.isOn() && record.format === 2;
  }

  *#round(): Work<void> {
    const { clock, directory, disks, isReachable } = this.#options;
    for (const [object, atMs] of this.#gaveWayAtMs)
      if (clock.now() - atMs > giveWayMs) this.#gaveWayAtMs.delete(object);
    for (const [store, { host }] of this.#failedSinceMs)
      if (isReachable(host, store)) this.#failedSinceMs.delete(store);
    const consider = (object: ObjectId): void => {
      const record = directory.disk(object);
      const disk = record && disks.openDisk(record);
      if (!record || !disk || this.#running.has(disk) || this.#running.size >= maxRunning) return;
      const changes = this.job.contain(record.vm, () => this.#changes(record, disk)) ?? [];
      if (changes.length === 0) return;
      this.#running.add(disk);
      void this.job.contain(record.vm, async () => {
        for (const change of changes) await change().catch((error) => this.#logFailure(error));
        this.#running.delete(disk);
      });
    };
    // The writes that are at risk come first. A read-only layer's partial replica stays empty.
    const later: ObjectId[] = [];
    yield* forEachOf(disks.openDisks(), (object) => {
      const record = directory.disk(object);
      if (
        record &&
        outOfSync(record).length > 0 &&
        isReadOnly(directory.namespace(record.vm), record)
      )
        later.push(object);
      else consider(object);
    });
    yield* forEachOf(later, consider);
  }

  #changes(record: DiskRecord, disk: OpenDisk): (() => Promise<void>)[] {
    const isOn = this.#isOnFor(record);
    if (!isOn && record.partials === undefined) return [];
    const vm = this.#options.directory.namespace(record.vm);
    const delayMs = this.#hurried.delete(disk) ? 0 : this.#options.timings.partialDelayMs;
    return stripesOf(record).flatMap((stripe) => {
      const partial = record.partials?.find((one) => one.stripe === stripe);
      if (partial !== undefined) {
        const isReplaceable = hasClient(vm, record);
        const why = isOn
          ? reasonToRemove(this.#view, record, partial, isReplaceable)
          : 'they are turned off';
        return why === null ? [] : () => disk.removePartial(partial.id, why);
      }
      const wanted = isOn ? wantedBases(this.#view, record, stripe, delayMs) : [];
      // A host that stops stays in the in-sync set of a read-only layer.
      const bases = wanted.filter(
        ({ id }) => !record.inSync.includes(id) || !isReadOnly(vm, record),
      );
      const attempts = this.#attempts.get(disk);
      if (bases.length === 0 || attempts?.get(stripe)?.sizeBytes !== record.sizeBytes)
        attempts?.delete(stripe);
      if (bases.length === 0 || !this.#isDue(disk, stripe)) return [];
      return () => this.#add(record, disk, stripe, bases);
    });
  }

  #isDue(disk: OpenDisk, stripe: number): boolean {
    if (this.#gaveWayAtMs.has(disk.object)) return false;
    const last = this.#attempts.get(disk)?.get(stripe);
    return !last || this.#options.clock.now() - last.atMs >= backoffMs(retry, last.count - 1);
  }

  async #add(
    record: DiskRecord,
    disk: OpenDisk,
    stripe: number,
    bases: readonly Component[],
  ): Promise<void> {
    const { clock, random } = this.#options;
    const target = partialTarget(this.#view, record, stripe);
    const candidates = bases.map(({ id }) => id);
    const base = target && (await disk.baseForPartial(stripe, candidates));
    if (!target || !base) return;
    const attempts = this.#attempts.get(disk) ?? new Map<number, Attempts>();
    const count = (attempts.get(stripe)?.count ?? 0) + 1;
    const { sizeBytes } = record;
    this.#attempts.set(disk, attempts.set(stripe, { count, atMs: clock.now(), sizeBytes }));
    const added: PartialReplica = {
      id: componentId(`${record.id}.s${stripe}.${partialSuffix(disk.newSuffix())}`),
      host: target.host,
      store: target.store,
      sizeBytes: partialBytes((bases[0] as Component).sizeBytes),
      stripe,
      base,
      salt: random.stream('partial replicas').id(),
    };
    await this.#remote.createPartial(record, added, () => disk.addPartial(added));
  }

  #awayMs({ host, store }: Target): number | null {
    const { clock, heartbeats, isReachable } = this.#options;
    if (isReachable(host, store)) return null;
    const heardAtMs = heartbeats.isReachable(host) ? null : heartbeats.lastFrom(host)?.receivedAtMs;
    const atMs = heardAtMs ?? this.#failedSinceMs.get(store)?.atMs ?? clock.now();
    this.#failedSinceMs.set(store, { host, atMs });
    return clock.now() - atMs;
  }

  #logFailure(error: unknown): void {
    this.#options.log.info(`cannot change a partial replica: ${asHoldfastError(error).message}`);
  }
}
