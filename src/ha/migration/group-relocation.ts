// A member of a `together` group may only start where the others run. If it cannot start there, the master migrates
// the running members to a host that suits all, and the failover follows them. For one member, a group never returns to
// a host, and leaves only a few.

import { asHoldfastError } from '../../model/errors.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { type AbsentMember } from '../failover/state.ts';
import { holds, isSuited } from '../placement/placement.ts';
import { type MigrationContext, standstillOf } from './context.ts';
import { migrationLimits } from './limits.ts';
import type { MigrationQueue } from './queue.ts';

interface Search {
  /** The hosts that the group was to leave for this member. */
  readonly left: Set<HostId>;
  lacksCapacitySinceMs: number | null;
  notBeforeMs: number;
}

export function groupRelocation(context: MigrationContext, queue: MigrationQueue) {
  let searches = new Map<VmId, Search>();

  async function relocate(
    member: AbsentMember,
    search: Search,
    absent: readonly AbsentMember[],
  ): Promise<void> {
    const { log, clock, targets } = context;
    const { vm, name, together } = member.candidate;
    const planner = queue.planner();
    const missing = absent.filter(({ candidate }) => candidate.together === together);
    // `migrant` throws while a member is starting or migrating.
    const running = planner
      .rules(vm)
      .migratingWith(vm)
      .filter((it) => !missing.some(({ candidate }) => candidate.vm === it))
      .map((it) => planner.migrant(it));
    search.notBeforeMs = clock.now() + migrationLimits.ruleCheckMs;
    const [first] = running;
    if (first === undefined) return;
    if (member.wait === 'retry' && !member.failedHosts.includes(first.from)) return;
    const unfit = new Set([first.from, ...search.left, ...missing.flatMap((it) => it.failedHosts)]);
    if (unfit.size > migrationLimits.groupRelocations) return;
    const needs = missing.map(({ candidate }) => candidate);
    const group = [...needs, ...running.map(({ row }) => row)];
    const among = targets()
      .filter((it) => holds(it, group) && needs.every((need) => isSuited(need, it)))
      .map(({ host }) => host)
      .filter((host) => !unfit.has(host));
    if (among.length === 0) return;
    await queue.request({ vm: first.view.vm, reason: 'rule', request: {}, among });
    search.left.add(first.from);
    search.lacksCapacitySinceMs = null;
    log.info(`${name} cannot start on ${first.from}, so its group ${together} is migrated`);
  }

  /** `mayMove`: false while a failover is under way. */
  return (nowMs: number, mayMove: boolean, absent: readonly AbsentMember[]): void => {
    const before = searches;
    if (before.size + absent.length === 0) return;
    searches = new Map();
    const due: [AbsentMember, Search][] = [];
    for (const member of absent) {
      const { candidate, wait } = member;
      const search = before.get(candidate.vm) ?? {
        left: new Set<HostId>(),
        lacksCapacitySinceMs: null,
        notBeforeMs: nowMs,
      };
      searches.set(candidate.vm, search);
      if (wait === 'capacity') search.lacksCapacitySinceMs ??= nowMs;
      else if (wait !== null && wait !== 'retry') search.lacksCapacitySinceMs = null;
      const lacksMs = nowMs - (search.lacksCapacitySinceMs ?? nowMs);
      const isStuck =
        wait === 'retry' || (wait === 'capacity' && lacksMs >= migrationLimits.capacityWaitMs);
      if (isStuck && nowMs >= search.notBeforeMs) due.push([member, search]);
    }
    if (!mayMove || standstillOf(context) !== null) return;
    due.sort(([, a], [, b]) => a.notBeforeMs - b.notBeforeMs);
    for (const [member, search] of due.slice(0, migrationLimits.forRulesAtOnce)) {
      search.notBeforeMs = nowMs + migrationLimits.reportMs;
      relocate(member, search, absent).catch((error: unknown) => {
        const { name } = member.candidate;
        context.log.debug(`the group of ${name} stays: ${asHoldfastError(error).message}`);
      });
    }
  };
}
