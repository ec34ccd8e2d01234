// Brings back the VMs that left this host for its maintenance or its reboot. A VM that cannot return soon stays where
// it is: a migration days later would surprise its owner.

import type { HostId, VmId } from '../../../model/ids.ts';
import { isDisarmed } from '../../../model/settings/settings.ts';
import type { RunningVm } from '../../../runner/api.ts';
import type { RemainingVm } from '../../../schema/cluster/maintenance.ts';
import type { HostContext } from '../../context/host.ts';
import { byName } from '../../name-order.ts';
import { type Drainer, percentOf } from './drainer.ts';
import { keepsFailing, MoveAttempts } from './move-attempts.ts';
import type { Origin, Origins } from './origins.ts';

const giveUpAfterMs = 600_000;
/** After a boot, the host must have run for this long before VMs return by themselves. */
const settleMs = 30_000;

export type Returns = ReturnType<typeof createReturns>;

export function createReturns(context: HostContext, origins: Origins, drainer: Drainer) {
  const { self, storage, ha, settings, clock, emit, runner } = context;
  /** VMs whose return was given up, until their origins are removed. */
  const abandoned = new Set<VmId>();
  let isRequesting = false;
  const attempts = new MoveAttempts(context);
  const startedAtMs = clock.now();

  /** Removes an origin that has served its purpose. Returns whether to ask for the VM's return now. */
  function review(
    vm: VmId,
    origin: Origin,
    at: { host: HostId; row: RunningVm } | undefined,
  ): boolean {
    if (at === undefined) {
      const isFree = storage.vm(vm)?.lock.holder === null;
      if (isFree && ha.protectionStatus(vm).status === 'unprotected') origins.clear(vm);
      return false;
    }
    if (at.row.state !== 'running' || at.row.migratingTo !== undefined) return false;
    if (at.host === self) {
      const isHome = storage.vm(vm)?.lock.holder === self && !drainer.isMoving(vm);
      if (isHome) origins.clear(vm);
      return false;
    }
    if (origins.isTied(vm)) {
      origins.clear(vm);
      return false;
    }
    if (abandons(vm, at.host, at.row.name)) return false;
    if (origin.reason === 'maintenance') return attempts.isDue(vm);
    // Nobody has ordered the return after a reboot, so it is one of HA's own moves.
    const isSettled = clock.now() - startedAtMs >= settleMs;
    return isSettled && !isDisarmed(settings, clock.wallTime()) && attempts.isDue(vm);
  }

  function abandons(vm: VmId, host: HostId, name: string): boolean {
    const attempt = attempts.get(vm);
    if (attempt === undefined || attempt.isBusy) return false;
    const refusedMs = clock.now() - (attempt.refusedSinceMs ?? Infinity);
    if (!keepsFailing(attempt) && refusedMs < giveUpAfterMs) return false;
    if (!abandoned.has(vm)) {
      const text = `VM ${name} stays on ${host} and does not return to ${self}: ${attempt.problem}`;
      emit('vm.cannotReturn', text, { vm, name });
    }
    abandoned.add(vm);
    origins.clear(vm);
    return true;
  }

  async function request(due: readonly [VmId, Origin][]): Promise<void> {
    isRequesting = true;
    for (const [vm, { reason }] of due) {
      if (runner.drain() !== null || !attempts.isDue(vm)) continue;
      await attempts.request(vm, reason, { to: self });
    }
    isRequesting = false;
  }

  return {
    /** Call it only while this host takes VMs. Returns whether work is left. */
    advance(): boolean {
      const bound = origins.boundFor(self);
      const vms = new Set(bound.map(([vm]) => vm));
      attempts.forget(vms);
      for (const vm of abandoned) if (!vms.has(vm)) abandoned.delete(vm);
      if (bound.length === 0) return false;
      const places = new Map(
        ha.hosts().flatMap(({ host, running }) => {
          return running
            .filter(({ vm }) => vms.has(vm))
            .map((row) => [row.vm, { host, row }] as const);
        }),
      );
      const { failures } = context.jobs;
      const due = bound.filter(([vm, origin]) =>
        failures.contain('maintenance', vm, () => review(vm, origin, places.get(vm))),
      );
      if (due.length > 0 && !isRequesting)
        void failures.contain('maintenance', '', () => request(due));
      return true;
    },

    remaining: () => returningVms(context, origins, attempts),

    /** Forgets the refusals so far, because the host is being emptied again. */
    suspend(): void {
      attempts.forget();
    },
  };
}

function returningVms(
  { self, storage, ha, runner }: HostContext,
  origins: Origins,
  attempts: MoveAttempts,
): RemainingVm[] {
  const here = new Set(runner.running().map(({ vm }) => vm));
  const active = ha.migrations.active();
  const vms = origins.boundFor(self).flatMap(([vm]): RemainingVm[] => {
    const name = storage.vm(vm)?.name;
    if (name === undefined || here.has(vm) || origins.isTied(vm)) return [];
    const migration = active.find((it) => it.vm === vm && it.to === self);
    const problem = (migration ? migration.waitReason : attempts.get(vm)?.problem) ?? null;
    const isMoving = migration !== undefined && migration.phase !== 'queued' && problem === null;
    const state = isMoving ? 'migrating' : 'pending';
    return [{ vm, name, state, to: self, percent: percentOf(migration), problem }];
  });
  return vms.sort(byName);
}
