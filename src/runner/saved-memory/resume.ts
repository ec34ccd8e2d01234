// The part of a start that continues from saved memory: load it, consume it in the VM's record, and only then start the
// processors. A start that fails before the second step leaves the VM suspended.

import { aboutVm, asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { action, advise, option } from '../../model/facts/action.ts';
import { memoryName } from '../../model/snapshots/saved-memory.ts';
import { cdromNames, cdromOf } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { Guest, GuestLaunch } from '../../ports/guests.ts';
import type { OpenDisks } from '../../storage/api/storage.ts';
import { assertMayRun } from '../assertions.ts';
import type { RunnerContext } from '../context.ts';
import { catchUpRules } from '../devices/port-rule-sync.ts';
import type { DiskParts } from '../disk-changes/parts.ts';
import { gatherScratchDisks } from '../disk-changes/scratch.ts';
import { changeHardware, type LocalVm } from '../local-vms.ts';
import type { HeldVm } from '../operations/held.ts';
import { consumeSavedMemory } from './record.ts';
import { watched } from './watched.ts';

/** A guest whose saved memory is consumed is worth waiting for a lease. */
const leaseWaitMs = 60_000;
const leasePollMs = 100;

type Parts = Pick<DiskParts, 'vms' | 'diskSets'>;

export class Resume {
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  readonly #entry: LocalVm;
  readonly #held: HeldVm;
  readonly #object: string;

  constructor(
    context: RunnerContext,
    parts: Parts,
    { entry, held, object }: { entry: LocalVm; held: HeldVm; object: string },
  ) {
    this.#context = context;
    this.#parts = parts;
    this.#entry = entry;
    this.#held = held;
    this.#object = object;
  }

  /** Takes the place of `GuestDriver.start`. */
  async launch(launch: GuestLaunch, { disks }: OpenDisks): Promise<Guest> {
    const { guests } = this.#context;
    const from = disks.find(({ name }) => name === this.#object);
    if (from === undefined || guests.startFromSavedMemory === undefined) {
      throw this.#refused(new HoldfastError('conflict', 'its saved memory cannot be read there'));
    }
    return guests.startFromSavedMemory(launch, from).catch((error: unknown) => {
      throw this.#refused(error);
    });
  }

  /** Resolves when the guest's processors run. */
  async activate(guest: Guest): Promise<void> {
    const { storage, clock, probe } = this.#context;
    const entry = this.#entry;
    const { vm, epoch, isOver } = this.#held;
    const { incoming } = guest;
    if (!incoming) throw new HoldfastError('internal', `VM ${entry.name} loads no checkpoint`);
    entry.guest = guest; // its lease reaches its guard, and the teardown of a failed start kills it
    entry.isYielded = true; // only `activate` lifts a pause
    guest.extend(storage.leaseDeadline(vm) ?? 0);
    await watched(clock, incoming.received(), {
      obstacle: () => (isOver() ? new HoldfastError('lock-held', 'its start was ended') : null),
      doneBytes: async () => incoming.progress?.().loadedBytes ?? 0,
    }).catch((error: unknown) => {
      throw this.#refused(error);
    });
    probe.reached({ at: 'checkpoint.loaded', vm, epoch });
    entry.start?.assertMay('launch');
    await consumeSavedMemory(this.#context, this.#parts.diskSets, this.#held);
    probe.reached({ at: 'checkpoint.consumed', vm, epoch });
    await catchUpRules(this.#context, vm, guest);
    const untilMs = clock.now() + leaseWaitMs;
    while (storage.leaseDeadline(vm) === null && !isOver() && clock.now() < untilMs) {
      await pause(clock, leasePollMs);
    }
    entry.start?.assertMay('run');
    const deadlineMs = storage.leaseDeadline(vm);
    if (deadlineMs === null) {
      const text = aboutVm(
        entry.name,
        'its lease lapsed during the resume, and its saved memory is lost',
      );
      throw new HoldfastError('inaccessible', text);
    }
    assertMayRun(this.#context, entry, deadlineMs);
    entry.isYielded = false;
    await incoming.activate(epoch, deadlineMs);
  }

  /** For the running guest: deletes the consumed object, and applies what was changed while the VM was suspended. */
  catchUp(guest: Guest): void {
    const { storage, log } = this.#context;
    const entry = this.#entry;
    const failed = (error: unknown) =>
      log.warn(`${entry.name}: after its resume: ${String(error)}`, { vm: entry.vm });
    if (guest.hasSentHeartbeat) entry.heartbeat.expect();
    if (guest.hasAgentStopped) entry.heartbeat.agentStopped();
    for (const drive of cdromNames) {
      const cdrom = cdromOf(storage.vm(entry.vm)?.spec ?? { disks: [] }, drive);
      if (cdrom === null) continue;
      changeHardware(entry, guest.setCdromEjected(cdrom.ejected === true, drive)).catch(failed);
    }
    gatherScratchDisks(this.#context, this.#parts.vms, entry);
    if (this.#object !== memoryName) return;
    const remove = async (): Promise<void> => {
      await entry.disks?.closeDisk(memoryName);
      await this.#parts.diskSets.collect(this.#held);
    };
    // Other changes of the VM's objects wait for it, because a collection abandons their targets.
    changeHardware(entry, remove()).catch(failed);
  }

  #refused(error: unknown): HoldfastError {
    const { code, reason: why } = asHoldfastError(error, 'guest-failed');
    const { name } = this.#entry;
    const text = `VM ${name} cannot be resumed on ${this.#context.self}, and stays suspended: ${why}`;
    const hint = advise`Try another host with ${option('on', '`--on`')}, or discard its saved memory: ${action('POST /v1/vms/:vm/stop', { vm: name, body: { force: true } })}.`;
    return new HoldfastError(code, text, { hint, cause: error });
  }
}
