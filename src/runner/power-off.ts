// Shuts guests down at a user's request, for a power-off or a reboot: ACPI first, and a kill after the grace period.
// Concurrent requests for one VM join the shutdown in progress. power-off-recorder.ts makes a power-off durable.

import { HoldfastError, ifError, isError } from '../model/errors.ts';
import type { Epoch, VmId } from '../model/ids.ts';
import { shutdownGraceOf } from '../model/vm/shutdown-grace.ts';
import { pathDisks } from '../model/vm/vm.ts';
import { settlesWithin } from '../ports/clock.ts';
import type { LockOptions } from '../storage/api/storage.ts';
import type { RunnerContext } from './context.ts';
import { isSuperseded, type LocalVm } from './local-vms.ts';
import type { SharedParts } from './parts.ts';
import { lockToKeepOff } from './power-off-recorder.ts';
import { powerOffGuest } from './teardown.ts';

type Parts = Pick<SharedParts, 'vms' | 'teardown' | 'recorder'>;

/** A killed guest that is still there after this time is taken to wait for its storage. */
const exitWaitMs = 2000;

export class PowerOff {
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  /** Shutdowns in progress that users have asked for. */
  readonly #shutdowns = new Map<LocalVm, Promise<void>>();
  /** Those among them that are part of a reboot. */
  readonly #reboots = new Set<LocalVm>();
  readonly #timedOut = new WeakSet<LocalVm>();

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Powers a VM off, whether it runs here or HA is trying to start it. */
  async stop(vm: VmId, force: boolean): Promise<void> {
    const { vms } = this.#parts;
    const entry = vms.get(vm);
    if (entry === undefined || isSuperseded(entry)) return this.#keepOff(vm);
    const shutdown = this.#shutdowns.get(entry);
    if (shutdown !== undefined) {
      if (force) entry.onExit?.(); // the guest has been asked already: stop waiting for it
      if (!this.#reboots.delete(entry)) return shutdown;
      const cancelling = this.#cancelReboot(entry, shutdown);
      return force ? this.#unlessStuck(entry, cancelling) : cancelling;
    }
    if (entry.life.is('stopping')) {
      // A crashed guest is being torn down, and HA would restart it.
      await this.#unlessStuck(entry, entry.steps.idle());
      if (this.#isStuck(entry)) return this.#parts.recorder.recordEarly(entry);
      if (!vms.isCurrent(entry)) return this.stop(vm, force);
      throw new HoldfastError('conflict', `VM ${entry.name} is ${entry.life.state}`);
    }
    return this.#track(entry, this.#shutDown(entry, force));
  }

  /** Whether a power-off has killed this guest, because it did not shut down in time. */
  hasKilled(entry: LocalVm): boolean {
    return this.#timedOut.has(entry);
  }

  /** Records that the VM was powered off, at this epoch, on another host that cannot record it. */
  async recordForOtherHost(vm: VmId, epoch: Epoch): Promise<void> {
    const entry = this.#parts.vms.get(vm);
    if (entry !== undefined && !isSuperseded(entry)) {
      throw new HoldfastError('conflict', `VM ${entry.name} is ${entry.life.state} here`);
    }
    await this.#keepOff(vm, { ...lockToKeepOff, notSince: epoch });
  }

  /** Like `recordForOtherHost`, but asks the other hosts if this one cannot. Returns whether the power-off is recorded. */
  async recordAnywhere(vm: VmId, epoch: Epoch): Promise<boolean> {
    try {
      await this.recordForOtherHost(vm, epoch);
      return true;
    } catch (error) {
      return isError(error, 'not-running') || this.#parts.recorder.recordElsewhere(vm, epoch);
    }
  }

  /** Shuts the guest down and releases the lock; the VM stays protected. Resolves with false if a user has powered the
   * VM off meanwhile. */
  async shutDownForReboot(entry: LocalVm, atOnce = false): Promise<boolean> {
    this.#reboots.add(entry);
    try {
      await this.#track(entry, this.#shutDownAndRelease(entry, atOnce));
      return this.#reboots.has(entry);
    } finally {
      this.#reboots.delete(entry);
    }
  }

  /** Shuts the guest down because its host is going away, as for a reboot whose start is left to HA. */
  async shutDownProtected(vm: VmId, graceMs: number): Promise<void> {
    const entry = this.#parts.vms.get(vm);
    if (entry === undefined || entry.life.is('stopping') || isSuperseded(entry)) return;
    this.#reboots.add(entry);
    try {
      await this.#track(entry, this.#shutDownWithHost(entry, graceMs));
    } finally {
      this.#reboots.delete(entry);
    }
  }

  /** Keeps HA from starting a VM that is not running. This host takes the lock to record that, so that no other host
   * can start the VM meanwhile. */
  #keepOff(vm: VmId, options: LockOptions = lockToKeepOff): Promise<void> {
    const { vms } = this.#parts;
    const name = this.#context.storage.vm(vm)?.name ?? vm;
    const entry = vms.newEntry(vm, name, 0 as Epoch, 'stopping');
    // Add the entry before asking for the lock, so that nothing is started here meanwhile. The remnant of an earlier
    // guest prevents that as well.
    if (!vms.has(vm)) vms.add(entry);
    return this.#track(entry, this.#lockAndRecord(entry, options));
  }

  async #lockAndRecord(entry: LocalVm, options: LockOptions): Promise<void> {
    const { storage, emit } = this.#context;
    const { vms, recorder } = this.#parts;
    const { vm, name } = entry;
    entry.epoch = await storage.lock(vm, options).catch((error: unknown) => {
      vms.remove(entry);
      if (!isError(error, 'not-protected')) throw error;
      throw new HoldfastError('not-running', `VM ${name} is not running`);
    });
    vms.changed(entry);
    emit('vm.stopped', `VM ${name} was not running, and HA will not restart it`, entry);
    await recorder.record(entry);
  }

  async #shutDown(entry: LocalVm, force: boolean): Promise<void> {
    // A paused guest cannot shut down.
    const atOnce = force || entry.life.is('paused') || entry.disks === null;
    entry.life.become('stopping', 'power-off requested');
    await this.#finish(entry, !atOnce && (await this.#powerDown(entry)) === 'timedOut');
  }

  async #shutDownAndRelease(entry: LocalVm, atOnce: boolean): Promise<void> {
    entry.life.become('stopping', 'reboot requested');
    // Both at once: the guest's exit must not be missed, and marking the reboot takes less time than any shutdown.
    const [, how] = await Promise.all([
      this.#markReboot(entry, true),
      atOnce ? 'killed' : this.#powerDown(entry),
    ]);
    if (!this.#reboots.has(entry)) return this.#finish(entry, how === 'timedOut');
    if (how === 'timedOut') {
      const text = `VM ${entry.name} was killed for its reboot: it did not shut down`;
      this.#context.emit('vm.exited', text, entry);
    }
    await this.#release(entry);
  }

  async #shutDownWithHost(entry: LocalVm, graceMs: number): Promise<void> {
    const canShutDown = entry.life.is('running') && entry.disks !== null;
    entry.life.become('stopping', 'its host is shutting down');
    // The mark comes first, or the next daemon could take the guest's exit for a power-off.
    const marked = this.#markReboot(entry, true);
    const ended = canShutDown ? this.#powerDown(entry, graceMs, marked) : 'timedOut';
    const [, how] = await Promise.all([marked, ended]);
    if (!this.#reboots.has(entry)) return this.#finish(entry, how === 'timedOut');
    const text = how === 'exited' ? 'was shut down' : 'did not shut down in time and was killed';
    this.#context.emit('vm.shutDown', `VM ${entry.name} ${text}`, entry);
    await this.#release(entry);
  }

  /** Releases the lock, and leaves the protection as it is. */
  async #release(entry: LocalVm): Promise<void> {
    const { vms, teardown } = this.#parts;
    await teardown.run(entry, entry.epoch).catch((error: unknown) => {
      vms.step(entry, 'teardown for a reboot', () => teardown.run(entry, entry.epoch));
      throw error;
    });
  }

  /** Turns a reboot into a power-off. If the lock is being released already, the protection has yet to end. */
  async #cancelReboot(entry: LocalVm, shutdown: Promise<void>): Promise<void> {
    await this.#markReboot(entry, false);
    await shutdown;
    if (this.#parts.vms.has(entry.vm)) return; // the power-off is being recorded
    await this.#keepOff(entry.vm).catch(ifError('not-running', undefined));
  }

  /** Tells a later daemon whether the guest's exit is part of a reboot. */
  async #markReboot({ guest, name, vm }: LocalVm, isReboot: boolean): Promise<void> {
    const { log } = this.#context;
    await guest?.expectRestart(isReboot).catch((error: unknown) => {
      log.warn(`cannot record whether ${name} is rebooting: ${String(error)}`, { vm });
    });
  }

  #track(entry: LocalVm, shutdown: Promise<void>): Promise<void> {
    this.#shutdowns.set(entry, shutdown);
    const done = () => void this.#shutdowns.delete(entry);
    shutdown.then(done, done);
    return shutdown;
  }

  async #finish(entry: LocalVm, timedOut: boolean): Promise<void> {
    const { vms, recorder } = this.#parts;
    if (timedOut) this.#timedOut.add(entry);
    const finish = async () => {
      if (entry.guest?.state !== 'exited') await powerOffGuest(entry);
      const how = timedOut ? 'was killed: its guest did not shut down' : 'was powered off';
      this.#context.emit('vm.stopped', `VM ${entry.name} ${how}`, entry);
      await recorder.record(entry);
    };
    const finishing = finish().catch((error: unknown) => {
      vms.step(entry, 'power-off', finish);
      throw error;
    });
    await this.#unlessStuck(entry, finishing);
  }

  /** Waits for work that ends the guest. If the guest cannot exit, the power-off is recorded first, and the work goes on. */
  async #unlessStuck(entry: LocalVm, work: Promise<void>): Promise<void> {
    if (!this.#isStuck(entry) || (await settlesWithin(this.#context.clock, exitWaitMs, work)))
      return work;
    return this.#isStuck(entry) ? this.#parts.recorder.recordEarly(entry) : work;
  }

  /** Whether the guest has yet to exit, and may have a request to a disk at a path. The kernel keeps that for any time. */
  #isStuck(entry: LocalVm): boolean {
    if (entry.guest === null || entry.guest.state === 'exited') return false;
    const spec = this.#context.storage.vm(entry.vm)?.spec;
    return spec !== undefined && pathDisks(spec.disks).length > 0;
  }

  /** Presses the power button. Resolves when the guest has exited, or the grace period is over. */
  #powerDown(
    entry: LocalVm,
    graceMs = shutdownGraceOf(this.#context.storage.vm(entry.vm)?.spec, this.#context.timings),
    after?: Promise<void>,
  ): Promise<'exited' | 'timedOut'> {
    const { clock, log } = this.#context;
    const guest = entry.guest;
    if (guest === null) return Promise.resolve('exited');
    return new Promise((resolve) => {
      const grace = clock.after(graceMs, () => {
        log.warn(`${entry.name} did not shut down in time; killing it`, { vm: entry.vm });
        resolve('timedOut');
      });
      entry.onExit = () => {
        grace.cancel();
        resolve('exited');
      };
      (after?.then(() => guest.powerDown()) ?? guest.powerDown()).catch((error: unknown) => {
        log.warn(`cannot ask ${entry.name} to shut down: ${String(error)}`);
        grace.cancel();
        resolve('timedOut');
      });
    });
  }
}
