// One offline repair of one VM: take the lock, open the disks, wait while they resync and the repair scheduler works on
// them, then close them and release the lock.

import { asHoldfastError } from '../../model/errors.ts';
import type { Epoch, ObjectId, VmId } from '../../model/ids.ts';
import { type DiskRecord, type NamespaceRecord } from '../../model/record.ts';
import { storedDisks } from '../../model/storage/kept-spares.ts';
import { pause, settlesWithin } from '../../ports/clock.ts';
import type { StoreReachable } from '../directory/accessibility.ts';
import { objectAccessibility } from '../directory/accessibility.ts';
import type { Directory } from '../directory/directory.ts';
import type { OpenDisk } from '../disk/open-disk.ts';
import type { DisksInRepair, ServedDisks } from '../export/served-disks.ts';
import type { LockParts } from '../lock/parts.ts';
import type { Audits } from './audits.ts';
import type { BadBlocks } from './bad-blocks.ts';
import type { DiskWork } from './disk-work.ts';

/** The longest time for which a resync may show no progress: a drive may need a second to fail a block, and a region
 * has hundreds. */
const resyncStallMs = 600_000;

export interface SessionOptions
  extends Pick<LockParts, 'clock' | 'log' | 'timings' | 'directory' | 'locks'> {
  readonly isStoreReachable: StoreReachable;
  readonly disks: ServedDisks;
  readonly audits: Audits;
  readonly work: DiskWork;
  /** Whether a repair step is running on an open disk. Such a step may show in the record only when it ends. */
  readonly isStepRunning: (disk: ObjectId) => boolean;
}

export class OfflineSession {
  readonly startedAtMs: number;
  /** Null until the lock is taken. */
  epoch: Epoch | null = null;
  /** Somebody else wants the lock, or it is lost. */
  isInterrupted = false;
  private readonly options: SessionOptions;
  private readonly badBlocks: BadBlocks;
  private readonly isStopped: () => boolean;

  constructor(options: SessionOptions, badBlocks: BadBlocks, isStopped: () => boolean) {
    this.badBlocks = badBlocks;
    this.options = options;
    this.isStopped = isStopped;
    this.startedAtMs = options.clock.now();
  }

  /** `assertIdle` is applied to the record in the register as the lock is taken. */
  async run(vm: NamespaceRecord, assertIdle: (vm: NamespaceRecord) => void): Promise<void> {
    const { options } = this;
    const { locks, disks, directory, log } = options;
    const epoch = await locks.lock(vm.vm, { use: 'repair', keepsData: true }, assertIdle);
    this.epoch = epoch;
    let open: DisksInRepair | null = null;
    try {
      const needsRepair = (disk: DiskRecord) =>
        options.work.canBegin(disk) || this.badBlocks.countOf(disk.id) > 0;
      if (!this.isInterrupted && disksOf(directory, vm).some(needsRepair)) {
        log.info(`repairing powered-off VM ${vm.name}`, { epoch });
        open = await disks.openForRepair(vm, epoch);
        await this.repairBadBlocks(open.disks);
        await this.waitForRepair(vm.vm, open.disks);
        // Replicas are compared only when they are not being reconciled, and what the audit finds needs a repair too.
        if (await this.audit(open.disks)) await this.waitForRepair(vm.vm, open.disks);
      }
    } finally {
      await open?.close();
      await locks.unlock(vm.vm, epoch).catch((error: unknown) => {
        log.debug(`cannot release the lock of ${vm.name} yet: ${asHoldfastError(error).message}`);
      });
    }
  }

  /** Returns whether any disk was due. */
  private async audit(open: readonly OpenDisk[]): Promise<boolean> {
    const { clock, timings, directory, audits } = this.options;
    const isDue = ({ object }: OpenDisk): boolean => {
      const record = directory.disk(object);
      return record !== null && audits.isDue(record);
    };
    const due = open.filter(isDue);
    for (const disk of due) {
      if (this.isInterrupted || this.isStopped()) return false;
      const ended = audits.audit(disk);
      while (!(await settlesWithin(clock, timings.heartbeatIntervalMs / 5, ended)))
        if (this.isInterrupted || this.isStopped()) return false;
    }
    // An eviction shows in the directory a moment later.
    if (due.length > 0) await pause(clock, timings.heartbeatIntervalMs / 5);
    return due.length > 0;
  }

  /** The disks show no end of these reads, so they get some time before and after: for a reconciliation, and to mark what
   * they repair as dirty. */
  private async repairBadBlocks(open: readonly OpenDisk[]): Promise<void> {
    const { clock, timings } = this.options;
    if (open.every(({ object }) => this.badBlocks.countOf(object) === 0)) return;
    const stepMs = timings.heartbeatIntervalMs / 5;
    const restMs = timings.resyncRetryMs;
    for (let idleMs = -restMs; idleMs < restMs; idleMs += stepMs) {
      if (this.isInterrupted || this.isStopped()) return;
      if (idleMs >= 0 && open.some((disk) => this.badBlocks.repairSome(disk))) idleMs = 0;
      await pause(clock, stepMs);
    }
  }

  /** Resolves when nothing is left to do, progress has stalled, or the session is interrupted. */
  private async waitForRepair(vm: VmId, open: readonly OpenDisk[]): Promise<void> {
    const { clock, timings, directory, isStoreReachable, work } = this.options;
    // An unreachable replica, or a layout for which there is no host, must not keep the lock.
    const idleMs = 4 * timings.repairIntervalMs + timings.bitmapClearMs + timings.resyncRetryMs;
    // A step with an unknown outcome ends when the disk has a quorum again, which may be never.
    const canFinish = (disk: DiskRecord) => objectAccessibility(disk, isStoreReachable).accessible;
    const isBusy = ({ id, partials = [] }: DiskRecord): boolean =>
      this.options.isStepRunning(id) ||
      (partials.some(({ isComplete }) => !isComplete) && open.some(({ object }) => object === id));
    // A replica that is away may return in time, but a copy that has no place is not waited for.
    const isUnfinished = (disk: DiskRecord): boolean =>
      work.reasonsOf(disk, ['layout', 'stale', 'sparePartial']).length > 0 ||
      work.canBegin(disk, ['move', 'refit']);
    let lastProgress = '';
    let progressAtMs = this.startedAtMs;
    while (!this.isInterrupted && !this.isStopped()) {
      const record = directory.namespace(vm);
      if (record === null) return;
      const steps = open.map((disk) => disk.resync()?.steps);
      const disks = disksOf(directory, record);
      const isIdle = !disks.some((disk) => isBusy(disk) && canFinish(disk));
      // Intent bits that stay set would make the next open compare their regions. A component that is still being
      // created would stay until then, even if it is no longer needed.
      if (isIdle && !disks.some(isUnfinished) && !open.some((disk) => disk.isDirty)) return;
      const progress = JSON.stringify([steps, record.revision, disks.map((disk) => disk.revision)]);
      if (progress !== lastProgress) {
        lastProgress = progress;
        progressAtMs = clock.now();
      }
      const isResyncing = disks.some(
        (disk) =>
          canFinish(disk) && open.some((one) => one.object === disk.id && one.resync() !== null),
      );
      if (isIdle && clock.now() - progressAtMs > (isResyncing ? resyncStallMs : idleMs)) return;
      await pause(clock, timings.heartbeatIntervalMs / 5);
    }
  }
}

/** The VM's disks and its kept spares. */
export function disksOf(directory: Directory, vm: NamespaceRecord): DiskRecord[] {
  return storedDisks(vm).flatMap((object) => directory.disk(object) ?? []);
}
