// The end of a guest: the daemon kills it, powers it off or lets go of it, or it exits by itself.

import { aboutVm, HoldfastError } from '../../model/errors.ts';
import { lingerMs } from '../../ports/capture/dirty-bitmaps.ts';
import { settlesWithin } from '../../ports/clock.ts';
import type { LiveBitmaps } from '../capture/live-bitmaps.ts';
import type { GuestCgroup } from '../cgroups/guest-cgroup.ts';
import type { GuestAccess } from '../guest-access.ts';
import type { GuestMigration } from '../migration/guest-migration.ts';
import type { GuestRules } from '../network/filter/guest-rules.ts';
import type { Monitor } from '../qmp/monitor.ts';
import { deviceTimeout, guestFailed, type LaunchChange, removeRunFiles } from '../run-files.ts';
import type { GuestEventQueue } from './event-queue.ts';
import { type Exited, exitEvent } from './exit.ts';
import type { GuestExit } from './guard-client.ts';
import type { GuestOs } from './guest-os.ts';
import type { LaunchFile } from './launch-file.ts';
import type { GuestProcess } from './process.ts';
import type { QemuWatchdog } from './watchdog.ts';

/** How long stopping a guest may wait for its run files. The VM's lock is held until the guest has stopped, and
 * leftover files are no reason to hold it. */
export const filesTimeoutMs = 3000;

interface EndingParts extends Pick<GuestAccess, 'files' | 'clock'> {
  readonly name: string;
  readonly launch: LaunchFile;
  readonly events: GuestEventQueue;
  readonly process: GuestProcess;
  readonly watchdog: QemuWatchdog;
  readonly os: GuestOs;
  readonly monitor: Monitor;
  readonly migration: GuestMigration;
  readonly cpu: GuestCgroup;
  readonly rules: GuestRules;
  readonly bitmaps: LiveBitmaps | undefined;
  readonly up: PromiseWithResolvers<void>;
  readonly save: (change: LaunchChange) => Promise<void>;
  readonly logError: (level: 'info' | 'warn', message: string, error: unknown) => void;
  readonly gone: (cleanup: Promise<unknown> | null) => void;
}

export class GuestEnding {
  /** Killed, powered off or detached: no more events, no more reconnects. */
  isReleased = false;
  /** Why this driver has killed a QEMU that could not go on. */
  evidence: string | null = null;
  /** See `Guest.isDrained`. */
  isDrained = false;
  readonly #parts: EndingParts;
  #isLingering = false;
  #killing: Promise<void> | null = null;

  constructor(parts: EndingParts) {
    this.#parts = parts;
  }

  async powerOff(): Promise<void> {
    const { clock, cpu, os, process, save, logError, launch } = this.#parts;
    this.#release();
    cpu.release();
    os.stopListening();
    try {
      await process.requireGuard().kill();
      await this.#askHolder();
      process.markKilled();
      await save({ off: true });
    } catch (error) {
      logError('warn', 'cannot record the power-off for a later daemon', error);
      try {
        await this.kill();
      } catch (problem) {
        // Every process of the guest has received SIGKILL. They exit when their storage unblocks, perhaps under a later
        // daemon.
        await settlesWithin(clock, filesTimeoutMs, launch.update({ off: true }));
        throw problem;
      }
    }
  }

  kill(): Promise<void> {
    this.#killing ??= this.#kill().catch((error: unknown) => {
      this.#killing = null; // allow a retry
      throw error;
    });
    return this.#killing;
  }

  async detach(): Promise<void> {
    const { gone, clock, launch } = this.#parts;
    this.#disconnect();
    gone(null);
    // The next daemon reads the launch record, and writes it too.
    await settlesWithin(clock, filesTimeoutMs, launch.idle());
  }

  async #kill(): Promise<void> {
    const { files, clock, cpu, up, name, process, logError, rules, launch, gone } = this.#parts;
    this.#release();
    cpu.release();
    // Fail a waiting start at once: nobody connects to QEMU any more, and the kill may fail or take long.
    up.reject(guestFailed(`VM ${name} was killed`));
    try {
      const guard = process.requireGuard();
      await guard.kill();
      await this.#askHolder();
      await guard.release();
    } catch (error) {
      logError('info', "killing the guest's processes without its guard", error);
      if (!(await process.killDirectly())) {
        throw new HoldfastError('timeout', `the processes of VM ${name} do not exit`);
      }
    }
    process.markKilled();
    rules.end();
    cpu.remove();
    this.#disconnect();
    // Leftover files do no harm: a daemon that finds them will see that the guest is gone.
    const warn = (error: unknown) =>
      logError('warn', 'cannot remove the run files of a stopped guest', error);
    const cleanup = launch
      .idle()
      .then(() => removeRunFiles(files))
      .catch(warn);
    const isClean = await settlesWithin(clock, filesTimeoutMs, cleanup);
    if (!isClean) warn(deviceTimeout(name, files));
    gone(isClean ? null : cleanup);
  }

  async #askHolder(): Promise<void> {
    const { launch, process } = this.#parts;
    if (Object.keys(launch.record?.diskLocks ?? {}).length === 0) return;
    if (await process.guard?.hasDrained().catch(() => false)) this.isDrained = true;
  }

  watchExit(): void {
    const { cpu, watchdog, launch } = this.#parts;
    cpu.release();
    watchdog.watchExit(launch.record?.lingers && !this.#isLingering ? lingerMs : 0);
  }

  /** QEMU has stopped the processors and flushed the disks before it executes the next command. */
  onLingering(reason: string): void {
    const { launch, migration, bitmaps, events } = this.#parts;
    if (this.#isLingering || launch.record?.lingers !== true) return;
    if (reason === 'host-signal' || reason === 'host-qmp-quit') return; // these end it regardless
    this.#isLingering = true;
    // A migration must not send a guest that is off.
    if (reason !== 'guest-shutdown' || migration.isActive) bitmaps?.endLingering();
    else events.emit({ type: 'poweredOff' });
  }

  #release(): void {
    const { migration, events } = this.#parts;
    this.isReleased = true;
    migration.close('its guest was stopped');
    events.close();
  }

  #disconnect(): void {
    const { process, monitor, os, watchdog } = this.#parts;
    this.#release();
    process.guard?.close();
    monitor.close();
    os.stopListening();
    watchdog.cancelStart();
  }

  /** Waits for QEMU's last events before it reports the exit: SHUTDOWN and its reason may still be in the socket. */
  async reportExit(exit: GuestExit | null): Promise<void> {
    const { files, clock, monitor, launch, up, name, migration, events } = this.#parts;
    await Promise.all([monitor.drainEvents(), this.#askHolder()]);
    const endReason = monitor.endReason ?? launch.record?.ends ?? null;
    const event: Exited =
      launch.record?.off === true
        ? { type: 'exited', clean: true, detail: 'a user powered it off' }
        : await exitEvent(exit, endReason, files, launch.record?.logOffset ?? 0, clock);
    const code = event.isFenced === true ? 'inaccessible' : 'guest-failed';
    up.reject(new HoldfastError(code, aboutVm(name, event.detail)));
    migration.close(event.detail);
    const isReboot = event.clean && launch.record?.restarts === true && launch.record.off !== true;
    if (isReboot) events.emit({ ...event, clean: false, detail: 'it shut down for a reboot' });
    else if (event.clean || this.evidence === null) events.emit(event);
    else events.emit({ ...event, evidence: this.evidence });
  }
}
