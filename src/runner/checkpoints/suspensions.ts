// Suspends the guests of this host, and discards checkpoints. The commit that adds the checkpoint to the VM's record
// decides: before it the guest may continue, and after it the guest never runs again. The safety argument is in
// docs/internals/protocols/checkpoints.md.

import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import {
  checkpointOf,
  isSuspendedByUser,
  memoryName,
  memoryObject,
  newCheckpoint,
  withoutMemoryObject,
} from '../../model/snapshots/checkpoint.ts';
import type { SpareDisk } from '../../model/storage/disk-move.ts';
import { imagesOf, type VmSpec } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { CheckpointStep } from '../../ports/probe.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import type { Suspender, Suspension } from '../api.ts';
import type { RunnerContext } from '../context.ts';
import type { DiskSets } from '../disk-changes/disk-set.ts';
import { pendingResize } from '../disk-resize/resizer.ts';
import type { LocalVm, LocalVms } from '../local-vms.ts';
import { atMost } from '../migration/waiting.ts';
import type { PowerOffRecorder } from '../power-off-recorder.ts';
import { powerOffGuest } from '../teardown.ts';
import { assertMaySaveMemory, MemorySave, type ReportBytes } from './memory-save.ts';
import { consumeCheckpoint, namespaceOf } from './record.ts';

const askAgainMs = 200;

interface Parts {
  readonly vms: LocalVms;
  readonly diskSets: DiskSets;
  readonly recorder: PowerOffRecorder;
}

interface Attempt {
  readonly entry: LocalVm;
  readonly disks: OpenDisks;
  /** Why it must not be committed. */
  failure: HoldfastError | null;
  mayBeCommitted: boolean;
  ended: Promise<unknown>;
}

export class Suspensions implements Suspender {
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  readonly #active = new Map<VmId, Attempt>();

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  begin(vm: VmId): Suspension {
    const attempt = this.#admit(vm);
    attempt.entry.isMovingDisk = true;
    this.#active.set(vm, attempt);
    return {
      run: (report) => {
        const result = this.#run(attempt, report).finally(() => {
          attempt.entry.isMovingDisk = false;
          if (this.#active.get(vm) === attempt) this.#active.delete(vm);
        });
        attempt.ended = result.catch(() => undefined);
        return result;
      },
      cancel() {
        if (attempt.mayBeCommitted) throw new HoldfastError('conflict', 'It is almost suspended');
        attempt.failure ??= new HoldfastError('stopped', 'it was cancelled', { todo: '' });
      },
    };
  }

  /** Cancels the VM's suspend unless it is too late, and waits for its end for a limited time. Undefined if there is none. */
  interrupt(vm: VmId, why: string): Promise<void> | undefined {
    const { clock, timings } = this.#context;
    const attempt = this.#active.get(vm);
    if (attempt === undefined) return undefined;
    attempt.failure ??= new HoldfastError('stopped', why, { todo: '' });
    return atMost(clock, timings.leaseDurationMs, attempt.ended);
  }

  async interruptAll(why: string): Promise<void> {
    await Promise.all([...this.#active.keys()].flatMap((vm) => this.interrupt(vm, why) ?? []));
  }

  /** For an adopted guest that is paused, and whose memory an earlier daemon may have been saving. Resolves with true if
   * that suspend is committed; the guest is being ended then. */
  async settleAdopted(entry: LocalVm): Promise<boolean> {
    if (!(await this.#isCommitted(entry))) return false;
    void this.#endGuest(entry);
    return true;
  }

  async discard(vm: VmId): Promise<void> {
    const { storage, log, emit } = this.#context;
    const { vms, diskSets } = this.#parts;
    const epoch = await storage.lock(vm, { use: 'serve', evenIfSuspended: true });
    try {
      const view = storage.vm(vm);
      if (view === null || checkpointOf(view.spec) === null) return;
      const isOver = () => vms.isClosed || storage.vm(vm)?.lock.epoch !== epoch;
      const held = { vm, name: view.name, epoch, isOver };
      await consumeCheckpoint(this.#context, diskSets, held);
      emit('vm.checkpointDiscarded', `The saved memory of VM ${held.name} was discarded`, held);
      await diskSets.collect(held);
    } finally {
      await storage.unlock(vm, epoch).catch((error: unknown) => {
        log.warn(`the lock of a VM will be released later: ${String(error)}`, { vm });
      });
    }
  }

  #admit(vm: VmId): Attempt {
    const { self, storage, requireLevel } = this.#context;
    requireLevel(2, 'Suspending a VM');
    const view = storage.vm(vm);
    const entry = this.#parts.vms.get(vm);
    if (view === null || entry === undefined || entry.guest === null || entry.isLost) {
      throw new HoldfastError('not-running', `VM ${view?.name ?? vm} is not running on ${self}`);
    }
    try {
      assertMaySaveMemory(view.spec, 'suspend');
      const why = this.#obstacle(entry, view.spec);
      if (why !== null) throw new HoldfastError('conflict', why, { todo: '' });
    } catch (error) {
      throw explained(error, entry);
    }
    const state = { failure: null, mayBeCommitted: false, ended: Promise.resolve() };
    return { entry, disks: entry.disks as OpenDisks, ...state };
  }

  #obstacle(entry: LocalVm, { disks, snapshots = [] }: VmSpec): string | null {
    const { storage, storages } = this.#context;
    const { vm, guest, life, migratingTo } = entry;
    if (this.#active.has(vm)) return 'it is being suspended already';
    if (!life.is('running')) return `it is ${life.state}`;
    if (guest?.state !== 'running') return `it is ${guest?.state}`;
    if (migratingTo !== null) return `it is migrating to ${migratingTo}`;
    if (snapshots.some(({ state }) => state !== 'ready') || guest.layers?.unsettled) {
      return 'work on its snapshots is in progress';
    }
    const isResizing = entry.isResizingDisk || pendingResize(storage, vm) !== null;
    if (entry.isMovingDisk || isResizing || guest.mirror?.last?.isSettled === false) {
      return 'other work on its disks is in progress';
    }
    // QEMU waits for all disks once it has stopped the processors, and cannot be interrupted then.
    const isWaiting = storage
      .objects(vm)
      .some(({ name, accessible }) => !accessible.accessible && guest.disks?.includes(name));
    if (entry.disks === null || isWaiting) return 'it is waiting for its disks';
    const stalled = storages.problemOf(imagesOf(disks));
    return stalled === null ? null : `it is waiting for storage ${stalled.storage}`;
  }

  async #run(attempt: Attempt, report: ReportBytes): Promise<void> {
    const { emit } = this.#context;
    const { entry, disks } = attempt;
    const obstacle = () => attempt.failure ?? (this.#isOver(entry) ? guestStopped() : null);
    const save = new MemorySave(this.#context, { entry, disks, obstacle, report });
    try {
      await entry.hardwareChange;
      await this.#saveAndCommit(attempt, save).catch(async (error: unknown) => {
        if (!isError(error, 'outcome-unknown') || !(await this.#ask(entry))) throw error;
      });
    } catch (error) {
      // After `#ask` has given up, the guest has ended or is left to the next daemon.
      if (!attempt.mayBeCommitted || !this.#isOver(entry)) await save.release();
      const failure = explained(error, entry);
      emit('vm.suspendFailed', failure.message, entry);
      throw failure;
    }
    this.#reached('checkpoint.committed', entry);
    await this.#endGuest(entry);
  }

  async #saveAndCommit(attempt: Attempt, save: MemorySave): Promise<void> {
    const { storage, clock } = this.#context;
    const { entry, disks } = attempt;
    const { vm, name, epoch } = entry;
    const active = storage.vm(vm)?.activeSpec;
    if (active === undefined) throw guestStopped();
    const { policy, voters } = namespaceOf(this.#context, vm);
    const object = memoryObject(memoryName, active, policy);
    const saved = { ...object, checkpoint: newCheckpoint(active, clock.wallTime()) };
    const onWritesLost = (): void => {
      attempt.failure ??= new HoldfastError('disk-error', 'a host failed and lost saved memory');
    };
    const prepare = async (target: SpareDisk): Promise<void> => {
      this.#reached('checkpoint.created', entry);
      try {
        await save.copy(await disks.openSpare(target, onWritesLost));
        this.#reached('checkpoint.stopped', entry);
        await save.finish();
        attempt.mayBeCommitted = true;
        this.#reached('checkpoint.saved', entry);
      } catch (error) {
        await save.release(); // the guest does not wait for the clean-up
        throw error;
      } finally {
        await disks.closeDisk(memoryName);
      }
    };
    await this.#parts.diskSets.change(
      { vm, name, epoch, isOver: () => this.#isOver(entry) },
      {
        ...{ create: object, prepare, placement: { preferred: voters, mayOvercommit: true } },
        edit: (spec) => ({ ...spec, disks: [...withoutMemoryObject(spec).disks, saved] }),
      },
    );
  }

  /** Finds out whether the commit has taken effect. The guest's processors stay stopped for as long as that takes. */
  async #ask(entry: LocalVm): Promise<boolean> {
    while (!this.#isOver(entry)) {
      const isCommitted = await this.#isCommitted(entry).catch(() => null);
      if (isCommitted === false && !this.#isOver(entry)) {
        throw new HoldfastError('inaccessible', 'its host was cut off from the other hosts');
      }
      if (isCommitted === true) return true;
      await pause(this.#context.clock, askAgainMs);
    }
    return false;
  }

  /** No commit can take effect after this has resolved. */
  async #isCommitted({ vm }: LocalVm): Promise<boolean> {
    const { storage } = this.#context;
    await storage.spareDisks.abandon(vm);
    return isSuspendedByUser(storage.vm(vm)?.spec ?? {});
  }

  /** Never rejects. */
  #endGuest(entry: LocalVm): Promise<void> {
    const { vms, recorder } = this.#parts;
    if (vms.isClosed) return Promise.resolve(); // the next daemon does it
    this.#context.emit('vm.suspended', `VM ${entry.name} was suspended`, entry);
    if (entry.life.is('stopping')) {
      entry.onExit?.(); // a guest whose processors are stopped cannot shut down
      return Promise.resolve();
    }
    entry.life.become('stopping', 'it was suspended');
    vms.step(entry, 'power-off after a suspend', async () => {
      if (entry.guest?.state !== 'exited') await powerOffGuest(entry);
      await recorder.record(entry);
    });
    return entry.steps;
  }

  #isOver(entry: LocalVm): boolean {
    return this.#parts.vms.isStopping(entry) || entry.isLost || entry.guest === null;
  }

  #reached(at: CheckpointStep, { vm, epoch }: LocalVm): void {
    this.#context.probe.reached({ at, vm, epoch });
  }
}

function guestStopped(): HoldfastError {
  return new HoldfastError('not-running', 'its guest or daemon stopped', { todo: '' });
}

function explained(error: unknown, { name }: LocalVm): HoldfastError {
  const { code, message, todo } = asHoldfastError(error);
  const why = message.replace(/^(The migration of )?VM \S+( failed)?: /, '');
  if (code !== 'outcome-unknown') {
    return new HoldfastError(code, `Cannot suspend VM ${name}: ${why}`, { todo, cause: error });
  }
  const text = `It is unknown whether VM ${name} was suspended: ${why}`;
  return new HoldfastError(code, text, { todo: `\`holdfast vm show ${name}\` tells.` });
}
