// Opens the dormant objects and kept spares of this host's guests while their replicas have to move or be repaired. Repair moves only what is open, and
// offline repair only what belongs to a stopped VM.

import type { HostId, ObjectId } from '../../model/ids.ts';
import { replicaCount } from '../../model/policy.ts';
import { type DiskRecord, type NamespaceRecord, type ObjectRecord } from '../../model/record.ts';
import { dormantObjects } from '../../model/snapshots/dependence.ts';
import { keptSpare, keptSpares, storedDisks } from '../../model/storage/kept-spares.ts';
import { liveRestoreOf } from '../../model/vm/snapshot.ts';
import { diskName, specOf } from '../../model/vm/vm.ts';
import type { Job, Jobs } from '../../ports/jobs.ts';
import { forEachOf, type Work } from '../../ports/slices.ts';
import { objectAccessibility } from '../directory/accessibility.ts';
import { isSupported } from '../directory/needs.ts';
import { type WorkReason, workReasons } from './disk-work.ts';
import { disksOf, type SessionOptions } from './offline-session.ts';
import type { ClusterView } from './targets.ts';

type Options = Omit<SessionOptions, 'locks' | 'log'> &
  Pick<ClusterView, 'sites' | 'absence' | 'relocations'> & {
    readonly self: HostId;
    readonly jobs: Jobs;
  };

/** Nobody writes to a dormant object, so it needs no second copy of new writes. */
const dormantReasons = workReasons.filter((reason) => reason !== 'secondCopy');

export class DormantMoves {
  readonly #options: Options;
  /** Disks whose replicas are to move or are moving, and those that have not been closed since. */
  readonly #pending = new Set<ObjectId>();
  readonly job: Job;
  /** No record changes when a device dies or a site returns, so this job looks for the objects that are affected. */
  readonly search: Job;
  #haveSitesChanged = false;

  constructor(options: Options) {
    this.#options = options;
    const check = (object: ObjectId) =>
      this.job.contain(options.directory.disk(object)?.vm ?? '', () => this.#check(object));
    this.job = options.jobs.add('dormant-disks', {
      intervalMs: options.timings.repairIntervalMs,
      isWanted: () => this.#pending.size > 0,
      run: (job) => job.inSlices(forEachOf(this.#pending, check)),
    });
    this.search = options.jobs.add('dormant-losses', {
      intervalMs: 5 * options.timings.repairIntervalMs,
      run: (job) => job.inSlices(this.#findLosses()),
    });
    options.directory.onChange((record) => this.#onRecord(record));
    options.relocations.onWanted((record) => this.#onRecord(record));
    options.audits.onDue((record) => this.#onRecord(record));
    options.sites.onChange(() => {
      this.#haveSitesChanged = true;
    });
  }

  *#findLosses(): Work<void> {
    const { self, directory, absence } = this.#options;
    // A guest may start here later, so the objects that can be spread are noted for all VMs.
    const isForAll = this.#haveSitesChanged;
    if (!absence.isAnythingGone() && !isForAll) return;
    this.#haveSitesChanged = false;
    yield* forEachOf(directory.namespaces(), (vm) => {
      if (isForAll || vm.lock.holder === self)
        for (const disk of disksOf(directory, vm)) this.#onRecord(disk);
    });
  }

  #onRecord(record: ObjectRecord): void {
    // The record of a disk does not change when it becomes a spare, or when its VM comes to this host.
    if (record.kind === 'namespace' && record.lock.holder === this.#options.self)
      for (const { object } of keptSpares(record)) {
        const disk = this.#options.directory.disk(object.id);
        if (disk !== null) this.#onRecord(disk);
      }
    if (record.kind !== 'disk' || !this.#isMoving(record)) return;
    this.#pending.add(record.id);
    this.job.wake();
  }

  #isMoving(record: DiskRecord): boolean {
    const { self, directory, disks, work } = this.#options;
    if (record.blueprint.mirrors.length > replicaCount(record.policy)) return true;
    const among: WorkReason[] = ['move', 'audit'];
    if (directory.namespace(record.vm)?.lock.holder === self) among.push('lost');
    // An object that was opened for an audit stays open until the audit's findings are repaired.
    const isOpen = this.#pending.has(record.id) && disks.openDisk(record) !== null;
    if (isOpen || this.#isKept(record)) among.push('layout', 'stale');
    return work.reasonsOf(record, among).length > 0;
  }

  #isKept({ vm, id }: DiskRecord): boolean {
    const owner = this.#options.directory.namespace(vm);
    return owner !== null && keptSpare(owner, id) !== undefined;
  }

  #check(object: ObjectId): void {
    const { self, directory, disks, audits, isStepRunning, isStoreReachable } = this.#options;
    const record = directory.disk(object);
    const vm = record === null ? null : directory.namespace(record.vm);
    if (record === null || vm === null || !this.#isMoving(record)) {
      // Intent bits that stay set would make the next open compare their regions.
      const isBusy = record !== null && (isStepRunning(object) || disks.isDormantDirty(record));
      if (isBusy) return;
      disks.closeDormant(object);
      return void this.#pending.delete(object);
    }
    if (vm.lock.holder !== self || !isSupported(record)) return;
    if (!storedDisks(vm).includes(object)) return disks.closeDormant(object);
    if (!isDormant(vm, object)) return;
    if (!objectAccessibility(record, isStoreReachable).accessible) return;
    if (this.#options.work.canBegin(record, dormantReasons)) disks.openDormant(vm, object);
    const open = disks.openDisk(record);
    if (open !== null && audits.isDue(record) && !open.isDirty)
      void this.job.contain(vm.vm, () => audits.audit(open));
  }
}

/** Whether only this job would open the object, while the VM's lock has its present holder. */
function isDormant(vm: NamespaceRecord, object: ObjectId): boolean {
  if (keptSpare(vm, object) !== undefined) return true;
  if (vm.lock.use === undefined) return dormantObjects(specOf(vm)).includes(diskName(vm, object));
  // The copy of a live restore keeps offline repair from a stopped VM for hours, and opens only what it writes.
  return vm.lock.use === 'repair' && liveRestoreOf(specOf(vm)) !== null;
}
