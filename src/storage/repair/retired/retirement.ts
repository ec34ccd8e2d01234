// Watches the disks that have retired or up-to-date replicas. It has their writers review them, and calls `Reinstatement`
// and `RetiredSpace` for the replicas on this host. docs/internals/protocols/retired-replicas.md.

import { asHoldfastError } from '../../../model/errors.ts';
import type { ComponentId, ObjectId } from '../../../model/ids.ts';
import { replicaCount } from '../../../model/policy.ts';
import {
  type Component,
  components,
  type DiskRecord,
  type ObjectRecord,
  settledMirrors,
} from '../../../model/record.ts';
import type { Job } from '../../../ports/jobs.ts';
import { forEachOf, type Work } from '../../../ports/slices.ts';
import { objectAccessibility } from '../../directory/accessibility.ts';
import { isSupported } from '../../directory/needs.ts';
import type { DirectoryParts } from '../../directory/parts.ts';
import type { OpenDisk, RetiredReview } from '../../disk/open-disk.ts';
import type { ServedDisks } from '../../export/served-disks.ts';
import { LostDevices, type LostDevicesOptions } from './lost-devices.ts';
import { Reinstatement, type ReinstatementOptions } from './reinstatement.ts';
import { RetiredSpace, type RetiredSpaceOptions } from './retired-space.ts';

interface RetirementOptions
  extends ReinstatementOptions,
    RetiredSpaceOptions,
    LostDevicesOptions,
    Pick<DirectoryParts, 'log' | 'jobs' | 'isReadable' | 'isMember'> {
  readonly disks: Pick<ServedDisks, 'openDisk'>;
}

export class Retirement {
  /** Called repeatedly for a disk that needs a review, and is not open on this host. */
  onDue: (record: DiskRecord) => void = () => {};
  readonly #options: RetirementOptions;
  readonly #space: RetiredSpace;
  readonly #reinstatement: Reinstatement;
  readonly #lostDevices: LostDevices;
  readonly #job: Job;
  readonly #watched = new Set<ObjectId>();
  readonly #reviews = new WeakMap<OpenDisk, Promise<void>>();
  /** For each disk, the unreadable blocks and the retired replicas that were last searched for them. */
  readonly #searched = new Map<ObjectId, string>();
  /** Open disks whose writers may still keep marks for a replica that has been released. */
  readonly #outdated = new WeakSet<OpenDisk>();

  constructor(options: RetirementOptions) {
    this.#options = options;
    this.#space = new RetiredSpace(options);
    this.#reinstatement = new Reinstatement(options);
    this.#lostDevices = new LostDevices(options);
    this.#job = options.jobs.add('retired-replicas', {
      intervalMs: options.timings.repairIntervalMs,
      isWanted: () => this.#watched.size > 0,
      run: (job) => job.inSlices(this.#round(job)),
    });
    options.directory.onChange((record, previous) => this.#onRecord(record, previous));
  }

  start(): void {
    this.#job.start();
    for (const { record } of this.#options.directory.entries()) this.#onRecord(record, null);
  }

  /** Whether a review could release a replica or restore a block now. */
  isDue(record: DiskRecord): boolean {
    if (record.retired === undefined) return false;
    if (!objectAccessibility(record, this.#options.isReachable).accessible) return false;
    const { sources, release, untrack } = this.#plan(record);
    if (record.unreadable === undefined) return release.length + untrack.length > 0;
    return sources.length > 0 && this.#searched.get(record.id) !== searchKey(record, sources);
  }

  /** Joins the disk's running review, or begins one if that is due. Never rejects. */
  review(disk: OpenDisk): Promise<void> {
    const record = this.#options.directory.disk(disk.object);
    const running = this.#reviews.get(disk);
    if (running !== undefined) return running;
    if (record === null || !(this.isDue(record) || this.#outdated.has(disk)))
      return Promise.resolve();
    const plan = this.#plan(record);
    const review = disk
      .reviewRetired(plan)
      .then(() => {
        this.#outdated.delete(disk);
        if (this.#watched.has(record.id))
          this.#searched.set(record.id, searchKey(record, plan.sources));
      })
      .catch((error: unknown) => this.#logFailure(error))
      .finally(() => this.#reviews.delete(disk));
    this.#reviews.set(disk, review);
    return review;
  }

  /** A replica that is out of reach stays retired, because its disk may have lost the others by the time it returns. That ends
   * when its host is removed or its device is lost. */
  #plan(record: DiskRecord): RetiredReview {
    const { isReachable, isReadable, isMember } = this.#options;
    const { retired = [], blueprint, inSync, policy, unreadable } = record;
    const isHere = ({ host, store }: Component): boolean => isReachable(host, store);
    const isHealthy =
      settledMirrors(blueprint).length >= replicaCount(policy) &&
      components(blueprint).every((one) => inSync.includes(one.id) && isHere(one));
    const mayGo = (one: Component): boolean =>
      isHere(one) || !isMember(one.host) || this.#lostDevices.has(one);
    const eligible = unreadable === undefined ? retired : [];
    // Abandoned copies go first, because the others wait until all data has been read.
    const abandoned = eligible.filter((one) => one.isAbandoned && mayGo(one));
    const spare =
      abandoned.length > 0 ? abandoned : eligible.filter((one) => isHealthy || one.isInTheWay);
    return {
      inSync,
      sources: idsOf(retired.filter(({ host, store }) => isReadable(host, store))),
      release: idsOf(spare.filter(mayGo)),
      untrack: idsOf(spare.filter(({ isTracked }) => isTracked)),
    };
  }

  #onRecord(record: ObjectRecord, previous: ObjectRecord | null): void {
    if (record.kind !== 'disk' || !(isWatched(record) || isWatched(previous))) return;
    const { clock, disks } = this.#options;
    const open = disks.openDisk(record);
    if (open !== null && isTracking(previous) && !isTracking(record)) this.#outdated.add(open);
    this.#watched.add(record.id);
    // A move frees its space without waiting for the next poll. The writer needs a moment to take in its own change.
    if (open !== null && this.isDue(record))
      clock.after(10, () => void this.#job.contain(record.vm, () => this.review(open)));
    this.#job.wake();
  }

  *#round(job: Job): Work<void> {
    const { directory, disks } = this.#options;
    const records: DiskRecord[] = [];
    yield* forEachOf(this.#watched, (object) => {
      const record = directory.disk(object);
      if (record === null || !isSupported(record)) return this.#forget(object);
      const open = disks.openDisk(record);
      if (!isWatched(record) && !(open !== null && this.#outdated.has(open)))
        return this.#forget(object);
      records.push(record);
      void job.attempt(record.vm, () => {
        if (open !== null) void this.review(open);
        else if (this.isDue(record)) this.onDue(record);
        return this.#reinstatement.consider(record);
      });
    });
    this.#lostDevices.watch(records.flatMap(({ retired = [] }) => retired));
    void job.attempt('', () => this.#space.relieve(records));
  }

  #forget(object: ObjectId): void {
    this.#watched.delete(object);
    this.#searched.delete(object);
    this.#reinstatement.forget(object);
  }

  #logFailure(error: unknown): void {
    this.#options.log.info(`retired replicas are kept for now: ${asHoldfastError(error).message}`);
  }
}

function isWatched(record: ObjectRecord | null): boolean {
  return record?.kind === 'disk' && (record.retired ?? record.upToDate) !== undefined;
}

function isTracking(record: ObjectRecord | null): boolean {
  return record?.kind === 'disk' && record.retired?.some(({ isTracked }) => isTracked) === true;
}

function searchKey({ unreadable, inSync }: DiskRecord, sources: readonly ComponentId[]): string {
  return JSON.stringify([unreadable?.bytes, unreadable?.ranges, inSync, sources]);
}

function idsOf(all: readonly Component[]): ComponentId[] {
  return all.map(({ id }) => id);
}
