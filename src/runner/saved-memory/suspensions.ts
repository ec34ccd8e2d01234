// Suspends the guests of this host, and discards saved memory. The commit that adds the saved memory to the VM's record
// decides: before it the guest may continue, and after it the guest never runs again. The safety argument is in
// docs/internals/protocols/saved-memory.md.

import { HoldfastError, isError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import type { VmId } from '../../model/ids.ts';
import { Control, hasVmMoved } from '../../model/operations/control.ts';
import {
  isSuspendedByUser,
  memoryName,
  memoryObject,
  newSavedMemory,
  savedMemoryOf,
  withoutMemoryObject,
} from '../../model/snapshots/saved-memory.ts';
import type { SpareDisk } from '../../model/storage/disk-move.ts';
import { pause } from '../../ports/clock.ts';
import type { SavedMemoryStep } from '../../ports/probe.ts';
import type { Suspender } from '../api.ts';
import { namespaceOf, type RunnerContext, viewOf } from '../context.ts';
import type { DiskParts } from '../disk-changes/parts.ts';
import type { LocalVm } from '../local-vms.ts';
import { explained } from '../operations/explained.ts';
import { hasEnded, holdEnded, type Operation, type RunningGuest } from '../operations/held.ts';
import { powerOffGuest } from '../teardown.ts';
import { assertMaySaveMemory, MemorySave } from './memory-save.ts';
import { consumeSavedMemory } from './record.ts';

const askAgainMs = 200;

type Parts = Pick<DiskParts, 'tracker' | 'vms' | 'operations' | 'diskSets' | 'recorder'>;

interface Attempt extends RunningGuest {
  readonly operation: Operation;
  /** Why it must not be committed. */
  failure: HoldfastError | null;
  mayBeCommitted: boolean;
}

export class Suspensions implements Suspender {
  readonly #context: RunnerContext;
  readonly #parts: Parts;

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  check(vm: VmId): void {
    const view = viewOf(this.#context, vm);
    try {
      assertMaySaveMemory(view.activeSpec, 'suspend');
    } catch (error) {
      throw failureOf(error, view.name);
    }
  }

  async suspend(vm: VmId, control: Control): Promise<void> {
    const run = (operation: Operation): Promise<void> =>
      this.#run({
        ...(operation.running as RunningGuest),
        operation,
        failure: null,
        mayBeCommitted: false,
      });
    await this.#parts.operations.run(vm, 'suspend', control, run).catch((error: unknown) => {
      const name = this.#context.storage.vm(vm)?.name ?? vm;
      const failure = failureOf(error, name);
      // The task follows a VM that has moved.
      if (!hasVmMoved(error))
        this.#context.emit(
          'vm.suspendFailed',
          failure.message,
          { vm, name },
          undefined,
          failure.subjects,
        );
      throw failure;
    });
  }

  /** For an adopted guest that is paused, and whose memory an earlier daemon may have been saving. Resolves with true if
   * that suspend is committed; the guest is being ended then. */
  async settleAdopted(entry: LocalVm): Promise<boolean> {
    if (!(await this.#isCommitted(entry))) return false;
    void this.#endGuest(entry);
    return true;
  }

  discard(vm: VmId): Promise<void> {
    const { storage, emit } = this.#context;
    const { operations, diskSets } = this.#parts;
    return operations.run(vm, 'memoryDiscard', new Control(), async (held) => {
      const view = storage.vm(vm);
      if (view === null || savedMemoryOf(view.spec) === null) return;
      await consumeSavedMemory(this.#context, diskSets, held);
      emit('vm.checkpointDiscarded', `The saved memory of VM ${held.name} was discarded`, held);
      await diskSets.collect(held);
    });
  }

  async #run(attempt: Attempt): Promise<void> {
    const { entry, disks, operation } = attempt;
    const obstacle = () => attempt.failure ?? operation.obstacle();
    const save = new MemorySave(this.#context, {
      entry,
      disks,
      obstacle,
      report: operation.report,
    });
    try {
      await this.#saveAndCommit(attempt, save).catch(async (error: unknown) => {
        if (!isError(error, 'outcome-unknown') || !(await this.#ask(entry))) throw error;
      });
    } catch (error) {
      // After `#ask` has given up, the guest has ended or is left to the next daemon.
      if (!attempt.mayBeCommitted || !this.#isOver(entry)) await save.release();
      throw error;
    }
    this.#reached('checkpoint.committed', entry);
    if (
      attempt.guest.bitmaps?.tracks.length &&
      isSuspendedByUser(this.#context.storage.vm(entry.vm)?.spec ?? {})
    ) {
      await this.#parts.tracker.storeAtEnd(attempt.guest, entry);
    }
    await this.#endGuest(entry);
  }

  async #saveAndCommit(attempt: Attempt, save: MemorySave): Promise<void> {
    const { storage, clock } = this.#context;
    const { entry, disks, operation } = attempt;
    const { vm } = entry;
    const active = storage.vm(vm)?.activeSpec;
    if (active === undefined) throw holdEnded();
    assertMaySaveMemory(active, 'suspend');
    const { policy } = namespaceOf(this.#context, vm);
    const object = memoryObject(memoryName, active, policy);
    const saved = { ...object, checkpoint: newSavedMemory(active, clock.wallTime()) };
    const onWritesLost = (): void => {
      attempt.failure ??= new HoldfastError('disk-error', 'a host failed and lost saved memory');
    };
    const prepare = async (target: SpareDisk): Promise<void> => {
      this.#reached('checkpoint.created', entry);
      try {
        await save.copy(await disks.openSpare(target, onWritesLost));
        this.#reached('checkpoint.stopped', entry);
        await save.finish();
        operation.commit();
        attempt.mayBeCommitted = true;
        this.#reached('checkpoint.saved', entry);
      } catch (error) {
        await save.release(); // the guest does not wait for the clean-up
        throw error;
      } finally {
        await disks.closeDisk(memoryName);
      }
    };
    await this.#parts.diskSets.change(operation, {
      create: object,
      prepare,
      placement: { mayOvercommit: true, isFilled: true },
      edit: (spec) => ({ ...spec, disks: [...withoutMemoryObject(spec).disks, saved] }),
    });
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
    return entry.steps.idle();
  }

  #isOver(entry: LocalVm): boolean {
    return hasEnded(this.#parts.vms, entry);
  }

  #reached(at: SavedMemoryStep, { vm, epoch }: LocalVm): void {
    this.#context.probe.reached({ at, vm, epoch });
  }
}

function failureOf(error: unknown, name: string): HoldfastError {
  if (!isError(error, 'outcome-unknown')) return explained(error, `Cannot suspend VM ${name}`);
  const { code, message } = explained(error, `It is unknown whether VM ${name} was suspended`);
  return new HoldfastError(code, message, {
    hint: advise`${action('GET /v1/vms/:vm', { vm: name })} tells.`,
  });
}
