// Makes a power-off durable: one change of the VM's record releases the lock and ends the protection. Until that change
// is committed, the VM must neither be restarted nor be dropped from this host's list, whatever happens to the daemon.

import { asHoldfastError } from '../model/errors.ts';
import {
  haService,
  type ProtectionState,
  protectionKey,
  readProtection,
} from '../model/ha/protection.ts';
import type { Epoch } from '../model/ids.ts';
import { rulesOf } from '../model/vm/vm.ts';
import { knownValue } from '../storage/api/metadata.ts';
import type { PowerListener, RecordElsewhere } from './api.ts';
import type { RunnerContext } from './context.ts';
import type { LocalVm, LocalVms } from './local-vms.ts';
import { closeDisks, killAndCloseDisks, powerOffGuest, type Teardown } from './teardown.ts';

/** Lock options that end the protection in the change that takes the lock, so that HA does not start the VM any more,
 * whatever happens next. */
export const lockToKeepOff = { onlyIfProtected: true, endProtection: true } as const;

export class PowerOffRecorder {
  /** The fallback for a power-off that this host cannot record. */
  recordElsewhere: RecordElsewhere = async () => false;
  readonly #context: RunnerContext;
  readonly #vms: LocalVms;
  readonly #teardown: Teardown;
  readonly #onPoweredOff: PowerListener;

  constructor(
    context: RunnerContext,
    vms: LocalVms,
    teardown: Teardown,
    onPoweredOff: PowerListener,
  ) {
    this.#context = context;
    this.#vms = vms;
    this.#teardown = teardown;
    this.#onPoweredOff = onPoweredOff;
  }

  /** Kills the guest unless it has exited, and records the power-off; if that is impossible now, the store keeps
   * retrying. The guest's files are removed only afterwards. Until then they tell a restarted daemon how the guest
   * exited, so that the power-off is not forgotten. */
  async record(entry: LocalVm): Promise<void> {
    const { storage, log } = this.#context;
    if (entry.guest?.state !== 'exited') await powerOffGuest(entry);
    // The next steps may wait for storage. Should this host die meanwhile, the master finishes the power-off.
    entry.isPoweredOff = true;
    this.#vms.changed(entry);
    await closeDisks(entry);
    const stamping = this.#teardown.noteClientsEnded(entry);
    if (stamping !== null) await stamping;
    this.#onPoweredOff(entry.vm, entry.epoch);
    try {
      await storage.unlock(entry.vm, entry.epoch, { ...this.#unprotected(entry) });
    } catch (error) {
      const { message } = asHoldfastError(error);
      log.warn(`power-off of ${entry.name} will be recorded later: ${message}`, { vm: entry.vm });
      this.#askOtherHosts(entry, entry.epoch);
    }
    await this.#removeWhenRecorded(entry);
  }

  /** Ends the protection of a VM whose killed guest has not exited. The guest stays a listed writer, and the lock stays until
   * it has exited or the lease has ended, so no later start relies on this. */
  async recordEarly(entry: LocalVm): Promise<void> {
    const { storage, jobs, timings } = this.#context;
    if (entry.isPoweredOff) return;
    const { vm, epoch } = entry;
    entry.isPoweredOff = true;
    this.#vms.changed(entry);
    this.#onPoweredOff(vm, epoch);
    const attempt = async (): Promise<void> => {
      if (this.#vms.isClosed || !this.#vms.isCurrent(entry) || entry.epoch !== epoch) return;
      if (storage.leaseDeadline(vm) === null) return this.#askOtherHosts(entry, epoch);
      const state = { ...this.#unprotected(entry) };
      await storage
        .setMetadata(vm, haService, protectionKey, state, { heldAtEpoch: epoch })
        .catch(() =>
          jobs.afterUntilDone('power-off', vm, timings.resyncRetryMs, () => void attempt()),
        );
    };
    // Otherwise a later daemon would take the guest for one that runs, and have it protected again.
    await Promise.allSettled([entry.guest?.notePowerOff?.(), attempt()]);
  }

  /** Retries until the power-off is recorded. This host may be shut down next, and then no host would know of it. */
  #askOtherHosts(entry: LocalVm, epoch: Epoch): void {
    const { jobs, timings } = this.#context;
    if (this.#vms.isClosed || !this.#vms.isCurrent(entry) || entry.epoch !== epoch) return;
    const retry = () =>
      void jobs.afterUntilDone('power-off', entry.vm, timings.resyncRetryMs, () =>
        this.#askOtherHosts(entry, epoch),
      );
    this.recordElsewhere(entry.vm, epoch).then((isRecorded) => isRecorded || retry(), retry);
  }

  /** Removes the entry once the power-off is recorded. As long as the record says that the VM should run here, or is
   * not known here yet, this host lists the VM as `stopping`. Otherwise the master would conclude that the guest has
   * crashed, and restart it. */
  async #removeWhenRecorded(entry: LocalVm): Promise<void> {
    const { self, storage, jobs, timings, emit } = this.#context;
    const vms = this.#vms;
    const lock = storage.vm(entry.vm)?.lock;
    const isReleased = lock && (lock.holder !== self || lock.epoch !== entry.epoch);
    if (isReleased && !this.#isStillProtected(entry)) {
      if (lock.epoch > entry.epoch && lock.holder !== null) {
        const text = `VM ${entry.name} was powered off on this host, but ${lock.holder} restarted it before that could be recorded`;
        emit('vm.lost', text, entry);
      }
      await killAndCloseDisks(entry);
      vms.remove(entry);
      return;
    }
    // The last holder, even this host after a failed change, may have released the lock with the VM still protected.
    if (isReleased && lock.holder === null) {
      entry.epoch = await storage.lock(entry.vm, { ...lockToKeepOff, notSince: entry.epoch });
      vms.changed(entry);
      return this.record(entry);
    }
    jobs.afterUntilDone('power-off', entry.vm, timings.heartbeatIntervalMs, () => {
      if (vms.isClosed || !vms.isCurrent(entry)) return; // its VM may have been removed
      vms.step(entry, 'cleanup after power-off', () => this.#removeWhenRecorded(entry));
    });
  }

  /** Whether the protection of this run of the VM still stands. HA may have held the lock since, but no host has run
   * the VM, as far as is known, so HA would keep trying to start it. */
  #isStillProtected({ vm, epoch }: LocalVm): boolean {
    const state = readProtection(knownValue(this.#context.storage, haService, protectionKey, vm));
    return state?.protected === true && state.epoch <= epoch;
  }

  #unprotected(entry: LocalVm): ProtectionState {
    const spec = this.#vms.spec(entry);
    return {
      protected: false,
      name: entry.name,
      epoch: entry.epoch,
      memoryBytes: spec?.memoryBytes ?? 0,
      cpus: spec?.cpus ?? 1,
      ...rulesOf(spec ?? { priority: 'medium' }),
    };
  }
}
