// Automatic migrations: the master migrates running VMs until their placement rules hold.
//
// No VM goes back and forth. A migration never breaks a hard rule. A failback raises its VM's affinity, and a migration
// for a soft anti-affinity lowers the number of rivals that share a host without lowering an affinity, so any sequence
// of them ends.

import { asHoldfastError } from '../../model/errors.ts';
import { ruleSubjects } from '../../model/ha/rule-subjects.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { affinityScore } from '../../model/vm/vm.ts';
import { type AbsentMember } from '../failover/state.ts';
import type { RuleViolation } from '../migration-api.ts';
import type { BrokenRule, RuleCheck, RuledVm, Unit } from '../placement/rule-check.ts';
import type { VmRules } from '../placement/rule-index.ts';
import { type MigrationContext, standstillOf } from './context.ts';
import { HostStability } from './host-stability.ts';
import { migrationLimits } from './limits.ts';
import type { MigrationQueue, QueueRequest } from './queue.ts';
import type { MigrationTable } from './table.ts';

/** A unit that breaks a rule, and one of its running members. */
interface Offender {
  readonly ruled: RuledVm;
  readonly unit: Unit;
  readonly host: HostId;
  readonly broken: readonly BrokenRule[];
}

interface Suspect {
  /** The number of the last attempt to migrate it. */
  attempt: number;
  /** Why that attempt queued no migration. */
  obstacle: string | null;
}

const newSuspect = (): Suspect => ({ attempt: 0, obstacle: null });

export class RuleMigrations {
  readonly #context: MigrationContext;
  readonly #table: MigrationTable;
  readonly #queue: MigrationQueue;
  readonly #stability: HostStability;
  /** VMs that broke a rule at the last check. A VM is migrated at the second, when stale lists have caught up. */
  #suspects = new Map<VmId, Suspect>();
  #attempts = 0;
  #moving = new Set<VmId>();
  #absent: readonly AbsentMember[] = [];
  #checkAtMs = 0;
  #isChecking = false;
  violations: readonly RuleViolation[] = [];

  constructor(context: MigrationContext, table: MigrationTable, queue: MigrationQueue) {
    this.#context = context;
    this.#table = table;
    this.#queue = queue;
    this.#stability = new HostStability(context);
  }

  /** `mayMove`: false while a failover is under way. */
  advance(nowMs: number, mayMove: boolean, absent: readonly AbsentMember[]): void {
    this.#absent = absent;
    this.#stability.observe(nowMs);
    if (!mayMove || this.#isChecking || nowMs < this.#checkAtMs) return;
    this.#isChecking = true;
    const { clock } = this.#context;
    const beganAtMs = clock.now();
    const check = this.#check();
    // The part up to the first request blocks this host, and takes long with thousands of rules.
    const sharedMs = (clock.now() - beganAtMs) / migrationLimits.ruleCheckTimeShare;
    const pauseMs = Math.min(
      migrationLimits.ruleCheckMaxMs,
      Math.max(migrationLimits.ruleCheckMs, sharedMs),
    );
    check
      .catch((error: unknown) => this.#context.log.error(`the rule check failed: ${String(error)}`))
      .finally(() => {
        this.#isChecking = false;
        this.#checkAtMs = clock.now() + pauseMs;
      });
  }

  async #check(): Promise<void> {
    const { placement, clock } = this.#context;
    const ruled = placement.ruledVms(clock.now());
    let check = this.#rulesAfterMigrations(ruled);
    const offenders = this.#offenders(ruled, check);
    const before = this.#suspects;
    const suspects = offenders.map(
      ({ ruled: { vm } }) => [vm, before.get(vm) ?? newSuspect()] as const,
    );
    this.#suspects = new Map(suspects);
    // Planning is costly, so a check makes few attempts, and those that have waited longest get them.
    const suspectOf = ({ ruled }: Offender) => this.#suspects.get(ruled.vm) as Suspect;
    const due = offenders.toSorted((a, b) => suspectOf(a).attempt - suspectOf(b).attempt);
    const byHost = Map.groupBy(offenders, ({ host }) => host);
    const tried = new Set<Offender>();
    const budget = this.#attempts + migrationLimits.forRulesAtOnce;
    for (const next of due) {
      if (this.#attempts >= budget) break;
      const turn = [...rivalsBefore(next, byHost.get(next.host) ?? []), next].filter(
        (it) => !tried.has(it),
      );
      if (!turn.every((it) => before.has(it.ruled.vm))) continue;
      for (const one of turn) {
        tried.add(one);
        const offender = this.#offender(one.ruled.vm, check); // the migration of a rival may have settled it
        const requests = offender === null ? [] : this.#requests(offender, check);
        if (requests.length === 0) continue;
        const suspect = suspectOf(one);
        this.#attempts += 1;
        suspect.attempt = this.#attempts;
        suspect.obstacle = await this.#order(requests);
        if (suspect.obstacle === null) check = this.#rulesAfterMigrations(ruled);
      }
    }
    const boundTo = ruleSubjects(this.#context.storage);
    const violations = suspects.flatMap(([vm, { obstacle }]) => {
      const offender = obstacle === null ? null : this.#offender(vm, check);
      const rule = offender?.broken.find(({ isHard }) => isHard)?.text;
      if (offender === null || obstacle === null || rule === undefined) return [];
      const { ruled: spec, host } = offender;
      const quoted = this.#table.history(vm)?.last.migration.subjects ?? [];
      const subjects = [...boundTo({ vm, spec }), ...quoted];
      return [{ vm, name: spec.name, host, rule, obstacle, subjects }];
    });
    this.violations = violations.slice(0, migrationLimits.violationsKept);
  }

  /** The rules, with every migrating VM on its target. */
  #rulesAfterMigrations(ruled: readonly VmRules[]): RuleCheck {
    const { placement, clock } = this.#context;
    const targets = new Map(this.#table.active().map(({ migration: { vm, to } }) => [vm, [to]]));
    this.#moving = new Set(targets.keys());
    return placement.rules(ruled, clock.now(), (vm) => targets.get(vm) ?? null);
  }

  /** One for each unit. Of two rivals, the one that comes first leaves: one that prefers another host anyway, then one
   * without an affinity, then the one that has not just arrived, then the smaller one. */
  #offenders(vms: readonly VmRules[], check: RuleCheck): Offender[] {
    const byUnit = new Map<Unit | undefined, Offender>();
    for (const { vm } of vms) {
      const offender = byUnit.has(check.unitOf(vm)) ? null : this.#offender(vm, check);
      if (offender !== null) byUnit.set(offender.unit, offender);
    }
    const ranked = [...byUnit.values()].map((offender) => {
      const { unit, host, broken } = offender;
      const isHard = broken.some((it) => it.isHard);
      const isAway = broken.some(({ rule }) => rule === 'affinity');
      const rank = [
        Number(!isHard),
        Number(!isAway),
        Number(!isAway && unit.affinity !== undefined),
        this.#arrivedAtMs(unit),
        this.#bytesOn(unit, host),
      ];
      return { offender, rank };
    });
    const compare = (a: number[], b: number[]): number =>
      a.map((value, index) => value - (b[index] as number)).find((it) => Math.abs(it) > 0) ?? 0;
    return ranked.sort((a, b) => compare(a.rank, b.rank)).map(({ offender }) => offender);
  }

  /** Null also while a member of the unit is migrating: the others are not pulled back to it, or it to them. */
  #offender(id: VmId, check: RuleCheck): Offender | null {
    const unit = check.unitOf(id);
    const ruled = unit?.members.find(({ vm }) => vm === id);
    const host = ruled?.hosts[0];
    if (unit === undefined || ruled === undefined || host === undefined) return null;
    const broken = check.broken(id);
    const isMigratedFor = ({ rule, isHard }: BrokenRule): boolean =>
      isHard || rule === 'separate' || unit.affinity?.failback === true;
    if (!broken.some(isMigratedFor)) return null;
    const isMigrating = unit.members.some(({ vm }) => this.#moving.has(vm));
    const row = this.#context.membership.vms.report(ruled.vm)?.row;
    const isSettled = row?.state === 'running' && row.migratingTo === undefined;
    return isSettled && !isMigrating ? { ruled, unit, host, broken } : null;
  }

  /** The migrations that would make the rule hold, the best first. */
  #requests(offender: Offender, check: RuleCheck): QueueRequest[] {
    const isHard = offender.broken.some((it) => it.isHard);
    return isHard ? this.#forHardRule(offender) : this.#forSoftRule(offender, check);
  }

  /** Queues the first of these migrations that is possible. Returns why none is. */
  async #order(requests: readonly QueueRequest[]): Promise<string | null> {
    let obstacle = standstillOf(this.#context);
    if (obstacle !== null) return obstacle;
    for (const request of requests) {
      try {
        await this.#queue.request(request);
        return null;
      } catch (error) {
        obstacle = asHoldfastError(error).reason;
      }
    }
    return obstacle;
  }

  /** A group that is split gathers where most of its memory is, if it can. */
  #forHardRule({ ruled, unit }: Offender): QueueRequest[] {
    const running = unit.members.filter(({ hosts }) => hosts.length > 0);
    const hosts = [...new Set(running.flatMap((member) => member.hosts))].sort(
      (a, b) =>
        affinityScore(unit.affinity, b) - affinityScore(unit.affinity, a) ||
        this.#bytesOn(unit, b) - this.#bytesOn(unit, a) ||
        (a < b ? -1 : 1),
    );
    const gatherings = hosts.flatMap((to): QueueRequest[] => {
      const away = running.find((member) => !member.hosts.includes(to));
      return away === undefined ? [] : [{ vm: away.vm, reason: 'rule', request: { to } }];
    });
    const all: QueueRequest[] = [...gatherings, { vm: ruled.vm, reason: 'rule', request: {} }];
    // A faulty network does not set a hard rule aside, but every way around it is tried first.
    if (!this.#context.faults.hasAny()) return all;
    return [...all.map((it): QueueRequest => ({ ...it, guard: 'all' })), ...all];
  }

  #forSoftRule({ ruled: { vm }, unit, host }: Offender, check: RuleCheck): QueueRequest[] {
    const { clock, self, membership } = this.#context;
    const nowMs = clock.now();
    if (nowMs - this.#arrivedAtMs(unit) < migrationLimits.dwellMs) return [];
    // The group may have left a host for the sake of a member that does not run yet.
    const isDueToStart = ({ candidate, wait }: AbsentMember): boolean =>
      wait !== 'storage' && check.unitOf(candidate.vm) === unit;
    if (this.#absent.some(isDueToStart)) return [];
    const stable = [self, ...membership.hosts()].filter((it) =>
      this.#stability.isStable(it, nowMs),
    );
    const gain = (to: HostId): number =>
      affinityScore(unit.affinity, to) - affinityScore(unit.affinity, host);
    const counts = check.antiAffinityCounts(vm);
    const hasFewerRivals = (to: HostId): boolean => (counts.get(to) ?? 0) < (counts.get(host) ?? 0);
    const preferred = unit.affinity?.failback === true ? stable.filter((to) => gain(to) > 0) : [];
    const emptier = stable.filter((to) => gain(to) >= 0 && hasFewerRivals(to));
    const requests: QueueRequest[] = [
      { vm, reason: 'failback', request: {}, among: preferred },
      { vm, reason: 'rule', request: {}, among: emptier, guard: 'steady' },
    ];
    return requests.filter(({ among }) => among?.length !== 0);
  }

  #arrivedAtMs({ members }: Unit): number {
    const times = members.map(({ vm }) => {
      const history = this.#table.history(vm);
      return history?.failedHosts.length === 0 ? history.endedAtMs : Number.NEGATIVE_INFINITY;
    });
    return Math.max(...times);
  }

  #bytesOn({ members }: Unit, host: HostId): number {
    const here = members.filter(({ hosts }) => hosts.includes(host));
    const { vms } = this.#context.membership;
    return here.reduce((sum, { vm }) => sum + (vms.report(vm)?.row.memoryBytes ?? 0), 0);
  }
}

/** The first few offenders that should leave rather than this one. `onHost`: all of its host, in that order. */
function rivalsBefore(offender: Offender, onHost: readonly Offender[]): Offender[] {
  const labels = [...offender.unit.labels.keys()];
  const rivals: Offender[] = [];
  for (const other of onHost) {
    if (other === offender || rivals.length === migrationLimits.forRulesAtOnce) break;
    if (labels.some((label) => other.unit.labels.has(label))) rivals.push(other);
  }
  return rivals;
}
