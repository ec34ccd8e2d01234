// Switches VMs off for good: the guest is ended, and then the lock and the protection end in one change of the record.
// Until that is recorded the VM must neither be started again nor be forgotten, whatever happens to this daemon.

import { asHoldfastError, HoldfastError, isError } from '../model/errors.ts';
import type { Epoch, HostId, VmId } from '../model/ids.ts';
import type { JsonValue } from '../model/json.ts';
import type { Timings } from '../model/limits.ts';
import {
  haService,
  type ProtectionState,
  protectionKey,
  readProtection,
} from '../model/protection.ts';
import { rulesOf } from '../model/vm/vm.ts';
import type { Clock } from '../ports/clock.ts';
import type { Log } from '../ports/log.ts';
import type { LockOptions, Storage } from '../storage/api/storage.ts';
import type { Emit } from '../telemetry/event-log.ts';
import type { LocalVm, LocalVms } from './local-vms.ts';

export interface PowerOff {
  /** Switches a VM off because its user wants that, whether it runs here or HA tries to start it. */
  stopVm(vm: VmId, options: { readonly force: boolean }): Promise<void>;
  /** Ends a VM's guest, if it has not ended, and records that the VM is switched off. */
  endForGood(entry: LocalVm): Promise<void>;
  /** Shuts a guest down, then calls `release`. Resolves with false if a user has asked for the VM to be off meanwhile. */
  shutDownToRestart(entry: LocalVm, release: (entry: LocalVm) => Promise<void>): Promise<boolean>;
  /** Records that the VM was switched off, at this epoch, on another host that can not record it. */
  keepOff(vm: VmId, epoch: Epoch): Promise<void>;
  /** Sets the function that has other hosts record a power-off that this host can not record. It resolves with whether
   * the power-off is recorded. */
  onUnrecorded(record: RecordElsewhere): void;
}

export type RecordElsewhere = (vm: VmId, epoch: Epoch) => Promise<boolean>;

/** The protection ends before the lock is used for anything, so HA does not start the VM any more, whatever comes
 * next. */
const toKeepOff = { onlyIfProtected: true, endProtection: true } as const;

export function createPowerOff(options: {
  readonly vms: LocalVms;
  readonly storage: Storage;
  readonly clock: Clock;
  readonly log: Log;
  readonly timings: Timings;
  readonly emit: Emit;
  readonly self: HostId;
  readonly onPoweredOff: (vm: VmId, epoch: Epoch) => void;
}): PowerOff {
  const { vms, storage, clock, log, emit } = options;
  const { entries, step, spec, changed, forget, end, closeDisks } = vms;
  /** Power-offs in progress that users have asked for. */
  const ends = new Map<LocalVm, Promise<void>>();
  /** The guests among these that are to be started again. */
  const restarts = new Set<LocalVm>();
  let recordElsewhere: RecordElsewhere = async () => false;

  /** Ends the lock and the protection in one change; if that is impossible now, the store keeps trying. What is left of
   * the guest is cleared away only when the change is recorded. Until then it tells a restarted daemon how the guest
   * ended, so that the power-off is not forgotten. */
  async function endForGood(entry: LocalVm): Promise<void> {
    if (entry.guest?.state !== 'exited') await entry.guest?.switchOff();
    await closeDisks(entry);
    options.onPoweredOff(entry.vm, entry.epoch);
    try {
      await storage.unlock(entry.vm, entry.epoch, unprotected(entry) as unknown as JsonValue);
    } catch (error) {
      log.warn(`power-off of ${entry.name} is recorded later: ${asHoldfastError(error).message}`, {
        vm: entry.vm,
      });
      askOthers(entry, entry.epoch);
    }
    await forgetWhenRecorded(entry);
  }

  /** Asks other hosts to record a power-off until it is recorded. This host may be switched off next, and then nobody
   * would know of it. */
  function askOthers(entry: LocalVm, epoch: Epoch): void {
    const isOver = () => vms.isClosed || entries.get(entry.vm) !== entry || entry.epoch !== epoch;
    if (isOver()) return;
    const again = () =>
      void clock.after(options.timings.resyncRetryMs, () => askOthers(entry, epoch));
    recordElsewhere(entry.vm, epoch).then((isRecorded) => isRecorded || again(), again);
  }

  /** Forgets the VM once its power-off is recorded. As long as the record still says that the VM is to run here, or may
   * say so because it is not known here yet, this host reports the VM as `stopping`. Otherwise the master would take it
   * for a guest that was lost, and start it again. */
  async function forgetWhenRecorded(entry: LocalVm): Promise<void> {
    const lock = storage.vm(entry.vm)?.lock;
    const isOver = lock && (lock.holder !== options.self || lock.epoch !== entry.epoch);
    if (isOver && !isTriedInVain(entry)) {
      if (lock.epoch > entry.epoch && lock.holder !== null) {
        const text = `VM ${entry.name} was switched off here before that could be recorded, and ${lock.holder} has started it since`;
        emit('vm.lost', text, entry);
      }
      await end(entry);
      forget(entry);
      return;
    }
    // Whoever had the lock, even this host after a change that failed, may have given it back with the VM still
    // protected.
    if (isOver && lock.holder === null) {
      entry.epoch = await storage.lock(entry.vm, { ...toKeepOff, notSince: entry.epoch });
      changed(entry);
      return endForGood(entry);
    }
    clock.after(options.timings.heartbeatIntervalMs, () => {
      if (vms.isClosed || entries.get(entry.vm) !== entry) return; // or its VM was removed
      step(entry, 'clear away after power-off', () => forgetWhenRecorded(entry));
    });
  }

  /** Whether HA has had the VM's lock since, while nobody has run the VM as far as is known. HA would go on trying to
   * start it. */
  function isTriedInVain({ vm, epoch }: LocalVm): boolean {
    const { values, hearsay } = storage.getMetadata(haService, protectionKey, [vm], 'namespace');
    const state = readProtection((values[0] ?? hearsay[0])?.value);
    return state?.protected === true && state.epoch <= epoch;
  }

  function unprotected(entry: LocalVm): ProtectionState {
    const known = spec(entry);
    return {
      ...{ protected: false, name: entry.name, epoch: entry.epoch },
      ...{ memoryBytes: known?.memoryBytes ?? 0, cpus: known?.cpus ?? 1 },
      ...rulesOf(known ?? { priority: 'medium' }),
    };
  }

  /** Keeps a VM off that does not run, but that HA would start. The holder of its lock may record that it is off,
   * because nobody else can start it meanwhile. */
  function keepOff(vm: VmId, wanted: LockOptions = toKeepOff): Promise<void> {
    const name = storage.vm(vm)?.name ?? vm;
    const entry = vms.newEntry(vm, name, 0 as Epoch, 'stopping');
    // Add the entry before asking for the lock, so that nothing is started here meanwhile. What is left of an earlier
    // guest prevents that as well.
    if (!entries.has(vm)) entries.set(vm, entry);
    return underWay(entry, keepOffNow(entry, wanted));
  }

  async function keepOffNow(entry: LocalVm, wanted: LockOptions): Promise<void> {
    const { vm, name } = entry;
    entry.epoch = await storage.lock(vm, wanted).catch((error: unknown) => {
      forget(entry);
      if (!isError(error, 'not-protected')) throw error;
      throw new HoldfastError('not-running', `VM ${name} does not run`);
    });
    changed(entry);
    emit('vm.stopped', `VM ${name}, which did not run, is not started again`, entry);
    await endForGood(entry);
  }

  async function stopVm(vm: VmId, { force }: { readonly force: boolean }): Promise<void> {
    const entry = entries.get(vm);
    if (entry === undefined || vms.isOthers(entry)) return keepOff(vm);
    const end = ends.get(entry);
    if (end !== undefined) {
      if (force) entry.onExit?.(); // the guest has been asked already: do not wait for it any longer
      return restarts.delete(entry) ? stopInstead(entry, end) : end;
    }
    if (entry.life.is('stopping')) {
      await entry.steps; // a crashed guest is being ended, and HA would start it again
      if (entries.get(vm) !== entry) return stopVm(vm, { force });
      throw new HoldfastError('conflict', `VM ${entry.name} is ${entry.life.state}`);
    }
    return underWay(entry, endGuest(entry, force));
  }

  /** Turns a reboot into a power-off. If its lock is being released already, the protection has yet to end. */
  async function stopInstead(entry: LocalVm, shutdown: Promise<void>): Promise<void> {
    const { vm } = entry;
    await expectRestart(entry, false);
    await shutdown;
    if (entries.has(vm)) return; // the power-off is being recorded
    await keepOff(vm).catch((error: unknown) => {
      if (!isError(error, 'not-running')) throw error;
    });
  }

  async function expectRestart({ guest, name, vm }: LocalVm, isExpected: boolean): Promise<void> {
    await guest?.expectRestart(isExpected).catch((error: unknown) => {
      log.warn(`only this daemon knows whether ${name} is to restart: ${String(error)}`, { vm });
    });
  }

  async function shutDownToRestart(
    entry: LocalVm,
    release: (entry: LocalVm) => Promise<void>,
  ): Promise<boolean> {
    const shutDown = async (): Promise<void> => {
      entry.life.become('stopping', 'its user wants it rebooted');
      // Both at once: the guest's exit must not be missed, and writing the note takes less time than any shutdown.
      const [, how] = await Promise.all([expectRestart(entry, true), powerDown(entry)]);
      if (!restarts.has(entry)) return finishPowerOff(entry, how === 'late');
      if (how === 'late') {
        emit(
          'vm.exited',
          `VM ${entry.name} was killed for its reboot: it did not shut down`,
          entry,
        );
      }
      await release(entry);
    };
    restarts.add(entry);
    try {
      await underWay(entry, shutDown());
      return restarts.has(entry);
    } finally {
      restarts.delete(entry);
    }
  }

  function underWay(entry: LocalVm, ended: Promise<void>): Promise<void> {
    ends.set(entry, ended);
    const isOver = () => void ends.delete(entry);
    ended.then(isOver, isOver);
    return ended;
  }

  async function endGuest(entry: LocalVm, force: boolean): Promise<void> {
    // A paused guest can not switch itself off.
    const atOnce = force || entry.life.is('paused') || entry.disks === null;
    entry.life.become('stopping', 'its user wants it off');
    await finishPowerOff(entry, !atOnce && (await powerDown(entry)) === 'late');
  }

  async function finishPowerOff(entry: LocalVm, isLate: boolean): Promise<void> {
    const finish = async () => {
      if (entry.guest?.state !== 'exited') await entry.guest?.switchOff();
      const how = isLate ? 'was ended: its guest did not switch itself off' : 'was switched off';
      emit('vm.stopped', `VM ${entry.name} ${how}`, entry);
      await endForGood(entry);
    };
    await finish().catch((error: unknown) => {
      step(entry, 'end after power-off', finish);
      throw error;
    });
  }

  /** Asks the guest to switch itself off. Resolves when it is gone, or the grace time is over. */
  function powerDown(entry: LocalVm): Promise<'ended' | 'late'> {
    const guest = entry.guest;
    if (guest === null) return Promise.resolve('ended');
    return new Promise((resolve) => {
      const grace = clock.after(options.timings.powerOffGraceMs, () => {
        log.warn(`${entry.name} did not switch itself off in time: it is ended`, { vm: entry.vm });
        resolve('late');
      });
      entry.onExit = () => {
        grace.cancel();
        resolve('ended');
      };
      guest.powerDown().catch((error: unknown) => {
        log.warn(`${entry.name} can not be asked to switch itself off: ${String(error)}`);
        grace.cancel();
        resolve('late');
      });
    });
  }

  return {
    stopVm,
    shutDownToRestart,
    endForGood,
    async keepOff(vm, epoch) {
      const entry = entries.get(vm);
      if (entry !== undefined && !vms.isOthers(entry)) {
        throw new HoldfastError('conflict', `VM ${entry.name} is ${entry.life.state} here`);
      }
      await keepOff(vm, { ...toKeepOff, notSince: epoch });
    },
    onUnrecorded(record) {
      recordElsewhere = record;
    },
  };
}
