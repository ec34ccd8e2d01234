// Empties this host by live migration. The host drives that itself and derives the work from its list of guests, so a
// new master or a restarted daemon needs nothing from its predecessor. The master chooses the targets and limits the migrations.
// Guests with PCI or USB devices are left to restarts.ts.

import {
  awaitedVotersText,
  hasEnded,
  type Migration,
  type MigrationRequest,
} from '../../../model/ha/migration.ts';
import type { VmId } from '../../../model/ids.ts';
import type { RunningVm } from '../../../runner/api.ts';
import type { RemainingVm } from '../../../schema/cluster/maintenance.ts';
import type { HostContext } from '../../context/host.ts';
import { keepsFailing, MoveAttempts } from './move-attempts.ts';
import type { LeaveReason, Origins } from './origins.ts';
import type { Restarts } from './restarts.ts';

/** A shorter refusal may only be a heartbeat that has yet to arrive. */
const blockedAfterMs = 3000;

export class Drainer {
  readonly #context: HostContext;
  readonly #origins: Origins;
  readonly #restarts: Restarts;
  readonly #attempts: MoveAttempts;
  /** VMs that were reported as blocked. */
  readonly #reported = new Set<VmId>();
  /** Migrations that this host has asked to cancel, by VM. */
  readonly #cancelling = new Set<VmId>();
  #reason: LeaveReason | null = null;
  #isRequesting = false;

  constructor(context: HostContext, origins: Origins, restarts: Restarts) {
    this.#restarts = restarts;
    this.#context = context;
    this.#origins = origins;
    this.#attempts = new MoveAttempts(context);
  }

  /** Does what is due. With a null reason it calls off the moves that it has asked for. Returns whether work is left. */
  advance(reason: LeaveReason | null): boolean {
    if (reason !== this.#reason) this.retry();
    this.#reason = reason;
    this.#restarts.advance(reason);
    if (reason === null) return this.#callOff();
    const guests = this.#context.runner.running();
    this.#attempts.forget(new Set(guests.map(({ vm }) => vm)));
    this.#reportBlocked();
    const { failures } = this.#context.jobs;
    const isDue = (row: RunningVm) =>
      failures.contain('maintenance', row.vm, () => this.#isDue(row));
    const due = guests.filter(isDue).map(({ vm }) => vm);
    if (due.length > 0 && !this.#isRequesting)
      void failures.contain('maintenance', '', () => this.#request(due, reason));
    return guests.length > 0;
  }

  /** Gives the VMs whose migrations have failed new attempts. */
  retry(): void {
    this.#attempts.forget();
    this.#reported.clear();
  }

  isMoving(vm: VmId): boolean {
    return this.#isRequesting || this.#attempts.get(vm)?.isBusy === true;
  }

  remaining(): RemainingVm[] {
    const { runner, ha } = this.#context;
    const active = runner.migrations.list().filter((it) => !hasEnded(it));
    const here = runner.running().map((row): RemainingVm => {
      const { vm, name } = row;
      const migration = active.find((it) => it.vm === vm);
      if (migration === undefined && row.state === 'running' && this.#restarts.devicesOf(vm)) {
        const delay = this.#restarts.delayOf(vm) ?? { state: 'pending', problem: null };
        return { vm, name, ...delay, to: null, percent: null };
      }
      const paused = row.state === 'paused' ? 'it is paused' : null;
      const problem = migration?.waitReason ?? this.#attempts.get(vm)?.problem ?? paused;
      const where = { to: migration?.to ?? null, percent: percentOf(migration) };
      const moving = migration?.waitReason === undefined ? 'migrating' : 'pending';
      const state = migration === undefined ? this.#stateOf(row) : moving;
      return { vm, name, state, ...where, problem };
    });
    // A migration that was admitted earlier may still complete, and that VM must leave again.
    const arriving = { state: 'pending', to: null, percent: null, problem: null } as const;
    const all = [...here, ...runner.incoming().map(({ vm, name }) => ({ vm, name, ...arriving }))];
    const undecided = { state: 'blocked', percent: null, problem: awaitedVotersText } as const;
    return all.map((it) => (ha.migrations.awaitsVoters(it.vm) ? { ...it, ...undecided } : it));
  }

  #stateOf({ vm, state }: RunningVm): RemainingVm['state'] {
    if (state === 'stopping') return 'stopping';
    if (state === 'paused') return 'blocked';
    const attempt = this.#attempts.get(vm);
    if (attempt === undefined || this.#awaitsRestartOfGroup(vm)) return 'pending';
    const refusedMs = this.#context.clock.now() - (attempt.refusedSinceMs ?? Infinity);
    return keepsFailing(attempt) || refusedMs >= blockedAfterMs ? 'blocked' : 'pending';
  }

  /** A VM cannot migrate while a member of its `together` group with PCI or USB devices is still here. */
  #awaitsRestartOfGroup(vm: VmId): boolean {
    const { storage, runner } = this.#context;
    const group = storage.vm(vm)?.spec.together;
    if (group === undefined) return false;
    return runner.running().some(({ vm: other, state }) => {
      if (storage.vm(other)?.spec.together !== group || !this.#restarts.devicesOf(other))
        return false;
      return state === 'stopping' || this.#restarts.delayOf(other)?.state !== 'blocked';
    });
  }

  #isDue({ vm, state, migratingTo }: RunningVm): boolean {
    if (this.#restarts.devicesOf(vm) !== null) return false;
    return state === 'running' && migratingTo === undefined && this.#attempts.isDue(vm);
  }

  /** One request at a time, because each may take a whole `together` group with it. */
  async #request(vms: readonly VmId[], reason: LeaveReason): Promise<void> {
    const { runner, log } = this.#context;
    this.#isRequesting = true;
    try {
      await this.#origins.record(vms, reason);
      for (const vm of vms) {
        const row = runner.running().find((it) => it.vm === vm);
        if (this.#reason !== reason || row === undefined || !this.#isDue(row)) continue;
        await this.#attempts.request(vm, reason, this.#wayOut(vm));
      }
    } catch (error) {
      log.error(`cannot ask for the migration of this host's VMs: ${String(error)}`);
    }
    this.#isRequesting = false;
  }

  /** The hosts of a site learn of its maintenance one after the other, so the master may not know of all yet. */
  #wayOut(vm: VmId): MigrationRequest {
    const { self, ha, settings, hostSites } = this.#context;
    const site = settings.get('maintenance', self)?.isOfSite ? hostSites().siteOf(self) : null;
    // A VM that is on its way back from an earlier maintenance is spared a second migration.
    const home = this.#origins.read([vm]).get(vm)?.host ?? self;
    const isElsewhere = site === null ? home !== self : hostSites().siteOf(home) !== site;
    if (isElsewhere && ha.migrations.refusal(vm, home) === null) return { to: home };
    return site === null ? {} : { leavesSite: true };
  }

  #callOff(): boolean {
    const busy = this.#attempts.busy();
    for (const vm of busy) {
      if (this.#cancelling.has(vm)) continue;
      this.#cancelling.add(vm);
      const done = () => void this.#cancelling.delete(vm);
      this.#context.ha.migrations.cancel(vm).then(done, done); // past its commit point it completes
    }
    return busy.length > 0 || this.#isRequesting;
  }

  #reportBlocked(): void {
    const { self, emit } = this.#context;
    for (const { vm, name, state, problem } of this.remaining()) {
      if (state !== 'blocked' || this.#reported.has(vm)) continue;
      this.#reported.add(vm);
      emit('vm.cannotLeave', `VM ${name} cannot leave ${self}: ${problem}`, { vm, name });
    }
  }
}

export function percentOf(migration: Migration | undefined): number | null {
  const { totalBytes = 0, remainingBytes = 0 } = migration?.progress ?? {};
  return totalBytes === 0 ? null : Math.max(0, Math.floor(100 * (1 - remainingBytes / totalBytes)));
}
