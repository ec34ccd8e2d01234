// Opens the dormant objects of this host's guests while their replicas have to move or be repaired. Repair moves only what is open, and
// offline repair only what belongs to a stopped VM.

import type { HostId, ObjectId } from '../../model/ids.ts';
import { replicaCount } from '../../model/policy.ts';
import type { DiskRecord, ObjectRecord } from '../../model/record.ts';
import { dormantObjects } from '../../model/snapshots/dependence.ts';
import { diskName, specOf } from '../../model/vm/vm.ts';
import type { Timer } from '../../ports/clock.ts';
import { forEachOf, Rounds } from '../../ports/slices.ts';
import { objectAccessibility } from '../directory/accessibility.ts';
import { isSupported } from '../directory/needs.ts';
import { hasWork, isDegraded, type SessionOptions } from './offline-session.ts';

type Options = Omit<SessionOptions, 'locks' | 'log'> & { readonly self: HostId };

export class DormantMoves {
  readonly #options: Options;
  /** Disks whose replicas are to move or are moving, and those that have not been closed since. */
  readonly #pending = new Set<ObjectId>();
  readonly #rounds: Rounds;
  #timer: Timer | null = null;
  #isRunning = false;

  constructor(options: Options) {
    this.#options = options;
    this.#rounds = new Rounds(options.clock);
    options.directory.onChange((record) => this.#onRecord(record));
    options.relocations.onWanted((record) => this.#onRecord(record));
    options.audits.onDue((record) => this.#onRecord(record));
  }

  start(): void {
    this.#isRunning = true;
    this.#schedule();
  }

  stop(): void {
    this.#isRunning = false;
    this.#timer?.cancel();
    this.#rounds.stop();
  }

  #onRecord(record: ObjectRecord): void {
    if (record.kind !== 'disk' || !this.#isMoving(record)) return;
    this.#pending.add(record.id);
    this.#schedule();
  }

  #isMoving(record: DiskRecord): boolean {
    const hasSpare = record.blueprint.mirrors.length > replicaCount(record.policy);
    const { relocations, audits, disks } = this.#options;
    // One that was opened for an audit stays open until what that has found is repaired.
    const isInRepair =
      this.#pending.has(record.id) && disks.openDisk(record) !== null && isDegraded(record);
    return hasSpare || relocations.hasLeavingReplica(record) || audits.isDue(record) || isInRepair;
  }

  #schedule(): void {
    if (!this.#isRunning || this.#pending.size === 0) return;
    const { clock, timings } = this.#options;
    this.#timer ??= clock.after(timings.repairIntervalMs, () => {
      this.#timer = null;
      this.#rounds.begin(forEachOf(this.#pending, (object) => this.#check(object)));
      this.#schedule();
    });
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
    if (vm.lock.holder !== self || vm.lock.use !== undefined || !isSupported(record)) return;
    if (!vm.disks.includes(object)) return disks.closeDormant(object);
    if (!dormantObjects(specOf(vm)).includes(diskName(vm, object))) return;
    if (!objectAccessibility(record, isStoreReachable).accessible) return;
    if (hasWork(this.#options, record)) disks.openDormant(vm, object);
    const open = disks.openDisk(record);
    if (open !== null && audits.isDue(record) && !open.isDirty) void audits.audit(open);
  }
}
