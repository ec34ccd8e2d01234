// Adopts the guests that an earlier daemon left running under their guards. Each guest's lock is adopted at once. Its
// disks are reopened when its lease is valid, and then it is resumed if its guard has paused it.

import { asHoldfastError, isError } from '../model/errors.ts';
import type { Guest } from '../ports/guests.ts';
import type { PowerListener } from './api.ts';
import { fenceDeadClients } from './ceph/dead-clients.ts';
import type { RunnerContext } from './context.ts';
import { gatherScratchDisks } from './disk-changes/scratch.ts';
import type { DiskMoves } from './disk-move/disk-moves.ts';
import type { LocalVm } from './local-vms.ts';
import { type Sweepable, startSweep } from './operations/sweep.ts';
import type { SharedParts } from './parts.ts';
import type { PowerOff } from './power-off.ts';
import type { Suspensions } from './saved-memory/suspensions.ts';
import type { Snapshots } from './snapshots/snapshots.ts';
import { closeRelays } from './teardown.ts';

interface Parts extends SharedParts {
  readonly diskMoves: DiskMoves;
  readonly sweeps: readonly Sweepable[];
  readonly snapshots: Pick<Snapshots, 'chains' | 'expiries'>;
  readonly liveRestores: { watch(): void };
  readonly captures: { adopt(entry: LocalVm): void };
  readonly suspensions: Pick<Suspensions, 'settleAdopted'>;
  readonly onPoweredOn: PowerListener;
  readonly powerOff: Pick<PowerOff, 'stop'>;
}

export class Adopter {
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  #waiting: LocalVm[] = [];

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  async adoptAll(): Promise<void> {
    for (const guest of await this.#context.guests.recover()) this.#adopt(guest);
    this.#parts.vms.notify();
    this.#parts.pathFence.adopted();
    for (const work of this.#parts.sweeps) startSweep(this.#context, work);
    this.#parts.liveRestores.watch();
    this.#parts.snapshots.expiries.watch();
  }

  isAdopting(): boolean {
    const { vms } = this.#parts;
    this.#waiting = this.#waiting.filter((entry) => entry.disks === null && !vms.isStopping(entry));
    return this.#waiting.length > 0;
  }

  #adopt(guest: Guest): void {
    const { storage, log } = this.#context;
    const { vms, guestEvents, onPoweredOn } = this.#parts;
    const { vm, name, epoch } = guest;
    const entry = vms.newEntry(vm, name, epoch, guest.state === 'paused' ? 'paused' : 'running');
    // The earlier daemon may have paused it for a lock transfer, whose target may still try to take the lock.
    entry.isYielded = guest.state === 'paused' || guest.wasMigrating === true;
    if (guest.state === 'exited') entry.exit = 'killed'; // its event does not tell a forced power-off from a shutdown
    if (guest.foundDeadlineMs > 0) entry.runsUntilMs = guest.foundDeadlineMs;
    vms.add(entry);
    guestEvents.attach(entry, guest);
    // Adopt the lock even if the guest has exited. Until its exit is recorded, the lock must not be released as unused.
    storage.adopt(vm, epoch, guest.foundDeadlineMs);
    if (entry.isLost) return; // its VM was removed
    // The guest's `exited` event says how it exited. Recording that waits for the directory.
    if (guest.state === 'exited') return;
    if (guest.wasPoweredOff) return void this.#parts.powerOff.stop(vm, true).catch(() => undefined); // it retries
    this.#parts.captures.adopt(entry);
    this.#waiting.push(entry);
    entry.onLeaseValid = () => this.#queueReopen(entry);
    if (guest.hasSentHeartbeat) entry.heartbeat.expect();
    if (guest.hasAgentStopped) entry.heartbeat.agentStopped();
    log.info(`adopted the guest of ${name} (${guest.state})`, { vm, epoch });
    onPoweredOn(vm, epoch);
  }

  #queueReopen(entry: LocalVm): void {
    this.#parts.vms.step(entry, 'reopen', () => this.#reopen(entry));
  }

  async #reopen(entry: LocalVm): Promise<void> {
    const { vms, fencing, teardown } = this.#parts;
    if (vms.isStopping(entry) || entry.disks !== null || entry.guest === null) return;
    try {
      entry.reopening = this.#openDisks(entry);
      await entry.reopening;
    } catch (error) {
      if (vms.isStopping(entry)) return;
      if (!isError(error, 'fenced')) return this.#retryLater(entry, asHoldfastError(error).message);
      await fencing.killLost(entry);
      // If the lock is this host's after all, no other host could start the VM.
      return teardown.releaseLock(entry, entry.epoch);
    }
    if (!vms.isStopping(entry)) this.#reopened(entry);
  }

  /** The guest may be killed meanwhile. Then the disks are closed again, and its lock is not released before that. */
  async #openDisks(entry: LocalVm): Promise<void> {
    // Only a resume starts processors that a migration has stopped, and only a paused guest is resumed.
    if (entry.isYielded && entry.guest?.state === 'running') await entry.guest.pause();
    if (entry.isYielded) await this.#context.storage.revokeTicket(entry.vm, entry.epoch);
    if (entry.guest?.wasMigrating && (await this.#parts.suspensions.settleAdopted(entry))) return;
    entry.isYielded = false;
    // The commit of a removal may still be on its way, and the disk must not be plugged in again then.
    if (entry.guest?.hotplug?.changed.length)
      await this.#context.storage.spareDisks.abandon(entry.vm);
    const openAll = () => this.#parts.disks.open(entry, this.#parts.disks.absent(entry));
    const open = () => this.#parts.snapshots.chains.reopen(entry, openAll);
    const blockCopy = entry.guest?.blockCopy;
    const disks = await (blockCopy?.last
      ? this.#parts.diskMoves.reopen(entry, blockCopy, open)
      : open());
    try {
      await this.#parts.disks.reopenRelays(entry);
    } catch (error) {
      await Promise.all([closeRelays(entry), disks.close()]);
      throw error;
    }
    if (this.#parts.vms.isStopping(entry)) await disks.close();
    else entry.disks = disks;
  }

  #retryLater(entry: LocalVm, problem: string): void {
    const { storage, clock, log, timings } = this.#context;
    // There is an attempt every second, so each problem is logged only once.
    if (entry.reopenProblem !== problem) {
      entry.reopenProblem = problem;
      log.warn(`disks of ${entry.name} are not open yet: ${problem}`, { vm: entry.vm });
    }
    // Without a store the disks cannot be opened before the daemon's next start, which may fail as well. Another host
    // may be able to use them.
    if (!storage.hasStore()) storage.withhold(entry.vm);
    clock.after(timings.resyncRetryMs, () => this.#queueReopen(entry));
  }

  #reopened(entry: LocalVm): void {
    const { vms, disks, fencing } = this.#parts;
    entry.reopenProblem = null;
    disks.followRecord(entry);
    void this.#parts.writers.adopted(entry);
    this.#parts.pathFence.review([entry.vm]);
    void fenceDeadClients(this.#context, this.#parts.writers, entry);
    gatherScratchDisks(this.#context, vms, entry);
    fencing.queueResume(entry); // a step of its own: a retry of this step does nothing once the disks are open
    vms.changed(entry);
  }
}
