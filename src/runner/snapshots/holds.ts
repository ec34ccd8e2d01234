// Decides under which lock the work on a VM's snapshots is done: that of this host's guest, or one that is taken for the
// purpose while the VM is off. Background work yields to anybody who wants the VM.

import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { imagesOf } from '../../model/vm/vm.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import type { RunnerContext } from '../context.ts';
import type { DiskSets, HeldVm } from '../disk-changes/disk-set.ts';
import type { LocalVm, LocalVms } from '../local-vms.ts';
import { VmObjects } from './objects.ts';
import type { SnapshotVm } from './participant.ts';

type Work<Result> = (held: SnapshotVm) => Promise<Result>;
type Report = SnapshotVm['report'];

interface Job {
  readonly isBackground: boolean;
  /** Why other work is refused meanwhile. */
  readonly busy: string;
  isYielding: boolean;
  ended: Promise<unknown>;
}

export class SnapshotHolds {
  readonly #context: RunnerContext;
  readonly #vms: LocalVms;
  readonly #diskSets: DiskSets;
  readonly #jobs = new Map<VmId, Job>();

  constructor(context: RunnerContext, vms: LocalVms, diskSets: DiskSets) {
    this.#context = context;
    this.#vms = vms;
    this.#diskSets = diskSets;
    context.storage.onYield((vm) => this.yield(vm));
  }

  /** Ends the VM's background work, if there is any. */
  async yield(vm: VmId): Promise<void> {
    const job = this.#jobs.get(vm);
    if (job?.isBackground !== true) return;
    job.isYielding = true;
    await job.ended;
  }

  /** For a user's request. The VM must run on this host, or be off. */
  async foreground<Result>(
    vm: VmId,
    report: Report,
    work: Work<Result>,
    busy = busyText,
  ): Promise<Result> {
    await this.yield(vm);
    const entry = this.#vms.get(vm);
    const why = this.#jobs.get(vm)?.busy ?? (entry && this.#obstacle(entry));
    if (why) throw new HoldfastError('conflict', why, { todo: 'Try again when that has ended.' });
    return this.#run(vm, newJob(false, busy), report, work);
  }

  /** Resolves with false if the work has not begun, or was interrupted. Rejects if it has failed by itself. */
  async background(vm: VmId, report: Report, work: Work<void>): Promise<boolean> {
    const { storage } = this.#context;
    if (!this.#vms.has(vm)) {
      if (storage.vm(vm)?.accessible.accessible !== true) return false;
      // A VM that HA is about to start is left to the host that gets it.
      const { remainingMs, isProtected } = await storage.lockStatus(vm);
      if (remainingMs > 0 || isProtected) return false;
    }
    const entry = this.#vms.get(vm);
    if (this.#jobs.has(vm) || this.#vms.isIncoming(vm) || this.#vms.isClosed) return false;
    if (entry !== undefined && this.#obstacle(entry) !== null) return false;
    const outcome = { isInterrupted: true };
    const noted: Work<void> = (held) =>
      work(held).finally(() => {
        outcome.isInterrupted = held.isOver();
      });
    try {
      await this.#run(vm, newJob(true), report, noted);
      return true;
    } catch (error) {
      if (outcome.isInterrupted) return false;
      throw error;
    }
  }

  /** For a caller that holds the lock, and has not opened the VM's disks. */
  under<Result>(held: HeldVm, report: Report, work: Work<Result>): Promise<Result> {
    return this.#with({ ...held, isOver: this.#orCutOff(held) }, null, report, work);
  }

  #run<Result>(vm: VmId, job: Job, report: Report, work: Work<Result>): Promise<Result> {
    const entry = this.#vms.get(vm);
    this.#jobs.set(vm, job);
    const running = entry
      ? this.#whileOn(entry, job, report, work)
      : this.#whileOff(vm, job, report, work);
    const result = running.finally(() => this.#jobs.delete(vm));
    job.ended = result.catch(() => undefined);
    return result;
  }

  async #whileOn<Result>(entry: LocalVm, job: Job, report: Report, work: Work<Result>) {
    const vms = this.#vms;
    const { vm, name, epoch } = entry;
    const isOver = () =>
      job.isYielding || vms.isStopping(entry) || entry.isLost || entry.guest === null;
    const running = { entry, disks: entry.disks as OpenDisks };
    entry.isMovingDisk = true;
    entry.diskWork = job.busy;
    try {
      await entry.hardwareChange;
      return await this.#with({ vm, name, epoch, isOver }, running, report, work);
    } finally {
      entry.isMovingDisk = false;
      entry.diskWork = undefined;
    }
  }

  async #whileOff<Result>(vm: VmId, job: Job, report: Report, work: Work<Result>) {
    const { storage, log } = this.#context;
    // A merge keeps the content of the disks, and a revert begins by discarding the checkpoint.
    const epoch = await storage.lock(vm, {
      use: job.isBackground ? 'repair' : 'serve',
      evenIfSuspended: true,
    });
    const name = storage.vm(vm)?.name ?? vm;
    const isOver = () =>
      job.isYielding || this.#vms.isClosed || storage.vm(vm)?.lock.epoch !== epoch;
    try {
      return await this.under({ vm, name, epoch, isOver }, report, work);
    } finally {
      await storage.unlock(vm, epoch).catch((error: unknown) => {
        log.warn(`the lock of ${name} will be released later: ${String(error)}`, { vm });
      });
    }
  }

  async #with<Result>(
    held: HeldVm,
    running: SnapshotVm['running'],
    report: Report,
    work: Work<Result>,
  ): Promise<Result> {
    const objects = new VmObjects(this.#context, this.#diskSets, held, running?.disks ?? null);
    try {
      return await work({ ...held, running, objects, report });
    } finally {
      await objects.close();
    }
  }

  /** I/O waits while the lease has lapsed, which may be forever. */
  #orCutOff({ vm, isOver }: HeldVm): () => boolean {
    const { storage, clock, timings } = this.#context;
    let leasedAtMs = clock.now();
    return () => {
      if (storage.leaseDeadline(vm) !== null) leasedAtMs = clock.now();
      return isOver() || clock.now() - leasedAtMs > timings.changeTimeoutMs;
    };
  }

  #obstacle(entry: LocalVm): string | null {
    const { self, storage, storages } = this.#context;
    const { guest, disks, life, migratingTo } = entry;
    if (entry.isLost || guest === null || !life.is('running')) return `it is ${life.state}`;
    if (guest.state !== 'running') return `it is ${guest.state}`;
    if (disks === null) return 'it is waiting for its disks';
    if (guest.layers === undefined) return `the guests of ${self} do not support snapshots`;
    if (migratingTo !== null) return `it is migrating to ${migratingTo}`;
    if (entry.isMovingDisk || entry.isResizingDisk || guest.mirror?.last?.isSettled === false) {
      return busyText;
    }
    // QEMU drains all disks for a hold, so it would stall until they are back.
    const view = storage.vm(entry.vm);
    if (view?.accessible.accessible !== true) return 'it is waiting for its disks';
    const stalled = storages.problemOf(imagesOf(view.spec.disks));
    return stalled === null ? null : `it is waiting for storage ${stalled.storage}`;
  }
}

const busyText = 'other work on its disks is in progress';

function newJob(isBackground: boolean, busy = busyText): Job {
  return { isBackground, busy, isYielding: false, ended: Promise.resolve() };
}
