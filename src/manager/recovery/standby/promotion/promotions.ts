// `standby promote`: wins the right to run each VM, removes its mark, and starts it. Each step can be repeated. See
// docs/internals/protocols/switchover.md.

import type { RepositoryAddress } from '../../../../model/backup/backup.ts';
import { forcedSkip, momentOf } from '../../../../model/backup/handover.ts';
import { lineageIn } from '../../../../model/backup/lineage.ts';
import { lackText } from '../../../../model/backup/losses.ts';
import { utcText } from '../../../../model/calendar/local-time.ts';
import { asHoldfastError, HoldfastError, isError, reworded } from '../../../../model/errors.ts';
import { advise, option } from '../../../../model/facts/action.ts';
import type { VmId } from '../../../../model/ids.ts';
import type { Control } from '../../../../model/operations/control.ts';
import { assertSameDemotion, type Demotion } from '../../../../model/standby/demotion.ts';
import {
  assertWholePoint,
  type KeptPoint,
  lacksOfPoint,
  recoveryPoints,
} from '../../../../model/standby/recovery-points.ts';
import { originOf, settingsOf } from '../../../../model/standby/standby.ts';
import { type RecoveryPoint } from '../../../../model/vm/standby-mark.ts';
import type {
  Outcomes,
  PlanRequest,
  PromoteRequest,
  PromotionPlan,
  PromotionPlans,
} from '../../../../schema/standby/promotion.ts';
import type { Task } from '../../../../schema/tasks.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { emptyPoolHint } from '../../../cluster/pools/supply.ts';
import type { DefinedTask } from '../../../services/dispatch/definition.ts';
import {
  changeOwnership,
  copyOf,
  knownHandover,
  namedAddress,
  newEntry,
  ownershipOf,
  presentMoment,
  successorOf,
  takeoverText,
} from '../../../services/records/ownership.ts';
import type { ReadOnce } from '../../../services/repositories/listings.ts';
import { requireRepositories } from '../../../services/repositories/requests.ts';
import { assertAccessible } from '../../../services/vm/in-use.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import { Group, type Report, titleOf } from '../../../vms/group/group.ts';
import { leftBehind } from '../follow/gaps.ts';
import {
  type Choice,
  chosenPoint,
  type Evidence,
  noPoint,
  planOf,
  planWithoutPoint,
} from './plan.ts';
import { type IsSchedule, takeOverSchedules } from './schedules.ts';
import { selected } from './selection.ts';
import { repositoriesOf, type TakeoverWatch } from './takeover-watch.ts';

type Order = PromoteRequest['vms'][number];

interface Parts {
  readonly watch: TakeoverWatch;
  readonly catchUp: (vm: VmId, control: Control) => Promise<void>;
}

interface Decision {
  readonly plan: PromotionPlan;
  /** The highest number that is known to be taken. */
  readonly highest: number;
}

/** What the promotions of one command share. */
interface Run {
  readonly group: Group;
  readonly read: ReadOnce;
  readonly isSchedule: IsSchedule;
}

/** So many damaged backups are passed over for a forced promotion. */
const maxAttempts = 4;

export class Promotions {
  readonly #context: ManagerContext;
  readonly #parts: Parts;
  readonly #activate: DefinedTask<{ backup: string; seen: Demotion }, object>;

  constructor(context: ManagerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
    this.#activate = context.dispatcher.define({
      kind: 'standby.activate',
      message: 'manager.activateStandby',
      whileOff: 'lockHolder',
      describe: ({ name }, { backup }) => ({
        title: `Activate recovery point ${backup} of VM ${name}`,
        cancelRole: 'admin',
      }),
      async work({ vm }, { backup, seen }, { control }) {
        await context.runner.snapshots.promote(vm, backup, control, seen);
        return {};
      },
    });
  }

  async plan(request: PlanRequest): Promise<PromotionPlans> {
    const context = this.#context;
    const applies = ({ vm, spec }: VmView): boolean =>
      spec.standby !== undefined || ownershipOf(context, vm)?.isUnfinished === true;
    const views = await selected(context, request, 'standby VM', applies);
    const read = context.listings.readingOnce();
    const repositories = [...new Set(views.flatMap(({ spec }) => spec.standby?.repository ?? []))];
    const [decisions, missing] = await Promise.all([
      Promise.all(views.map((view) => this.#decide(view, request, read))),
      request.vms ? [] : leftBehind(context, read, repositories, request.tag),
    ]);
    return { vms: decisions.map(({ plan }) => plan), missing };
  }

  async start(
    request: PromoteRequest,
    isSchedule: IsSchedule,
    user: string | null,
  ): Promise<Task<Outcomes>> {
    const context = this.#context;
    const { tasks, views } = context;
    const all = await selected(context, { vms: request.vms.map(({ vm }) => vm) });
    const orders = new Map(request.vms.map((order) => [views.find(order.vm).vm, order]));
    const spec = { kind: 'standby.promote', title: titleOf('Promote', all), user };
    return tasks.begin(spec, (task) => {
      const group = new Group(context, task, all);
      const run = { group, read: context.listings.readingOnce(), isSchedule };
      return group.run(async (view, report) => {
        const { vm } = view;
        await group.limited(() => this.#promote(run, orders.get(vm) as Order, report));
        if (request.start !== false && !view.spec.template) await this.#boot(group, view);
        await changeOwnership(context, vm, (now) => now && { ...now, isUnfinished: false });
        // If this fails, the host on duty tries again.
        void this.#parts.watch.settle(vm).catch(() => undefined);
      });
    });
  }

  async #decide(view: VmView, choice: Choice, read: ReadOnce, force = false): Promise<Decision> {
    const context = this.#context;
    const { vm, spec } = view;
    const { standby } = spec;
    const known = knownHandover(context, view);
    const used = ownershipOf(context, vm)?.repository;
    const successor = successorOf(context, vm);
    const hasPoints = standby !== undefined && standby.demoting === undefined;
    const at = standby ? namedAddress(context, standby.repository) : used;
    const [listing, elsewhere] = await Promise.all([
      at && (hasPoints || successor) ? read(at) : '',
      hasPoints && !force ? this.#laterElsewhere(view, at, read) : null,
    ]);
    const head = typeof listing === 'string' ? null : lineageIn(listing, originOf(vm, spec)).head;
    const highest = Math.max(known, head?.number ?? 0);
    if (!hasPoints) return { plan: planWithoutPoint(view, successor, choice), highest };
    const hasChangedRepository = used !== undefined && used.id !== at?.id;
    const evidence = {
      listing,
      known,
      hasChangedRepository,
      elsewhere,
      now: context.clock.wallTime(),
    };
    return { plan: planOf(view, evidence, choice, force), highest };
  }

  /** Another copy may have been forced through another repository of this VM. One that cannot be read says nothing. */
  async #laterElsewhere(
    view: VmView,
    followed: RepositoryAddress | undefined,
    read: ReadOnce,
  ): Promise<Evidence['elsewhere']> {
    const others = repositoriesOf(this.#context, view.vm).filter(({ id }) => id !== followed?.id);
    const found = others.map(async (at) => {
      const listing = await read(at);
      const entry =
        typeof listing === 'string' ? null : lineageIn(listing, copyOf(view).origin).head;
      const isRival = entry !== null && entry.vm !== view.vm && entry.kind !== 'damaged';
      return isRival ? { entry, repository: at.path } : [];
    });
    return (
      (await Promise.all(found)).flat().sort((a, b) => b.entry.number - a.entry.number)[0] ?? null
    );
  }

  async #promote({ group, read, isSchedule }: Run, order: Order, report: Report): Promise<void> {
    const context = this.#context;
    const view = context.views.find(order.vm);
    const { vm, name } = view;
    const { standby } = view.spec;
    assertAccessible(view);
    const decision = await this.#decide(view, order, read, order.force);
    const { mode, text } = decision.plan;
    if (mode === 'impossible') throw noPoint(name, order);
    if (mode === 'forced' && !order.force) throw notReleased(name, text);
    if (mode === 'planned' && standby === undefined) return;
    const point = await this.#reach(group, view, decision.plan, report);
    report.point = point;
    if (point !== null) {
      const points = recoveryPoints(context.views.find(vm).spec);
      if (!order.salvage) assertWholePoint(point, points);
      report.notes.push(...lacksOfPoint(point, points));
    }
    const backup = point?.backup ?? null;
    group.step(`Promoting ${name}`);
    await this.#claim(view, decision, point);
    if (standby !== undefined && backup !== null) {
      const latest = context.views.find(vm).spec.standby ?? standby;
      const notes = await takeOverSchedules(context, view, latest, isSchedule).catch(
        (error: unknown) => [
          `Its backup schedules were not taken over: ${asHoldfastError(error).message}`,
        ],
      );
      report.notes.push(...(latest.notes ?? []), ...notes);
    }
    await this.#unmark(group, view, backup);
    const how = `${mode === 'forced' ? ' by force' : ''}${point === null ? '' : `, with its data of ${utcText(point.createdAt)}`}`;
    const lack = point?.lacks ? `. It ${lackText(point.lacks)}` : '';
    context.emit('standby.promoted', `VM ${name} was promoted${how}${lack}`, view, {
      backup,
      forced: mode === 'forced',
      ...(point?.lacks && { lackedBytes: point.lacks.bytes }),
    });
  }

  /** Resolves with the recovery point of the plan. A forced promotion makes do with the newest that it can get. */
  async #reach(
    group: Group,
    view: VmView,
    { backup, mode }: PromotionPlan,
    report: Report,
  ): Promise<RecoveryPoint | null> {
    if (backup === null) return null;
    const points = (): KeptPoint[] => recoveryPoints(this.#context.views.find(view.vm).spec);
    if (mode === 'planned') await this.#apply(group, view, backup);
    const found = chosenPoint(points(), { backup });
    if (found !== undefined) return found;
    const failure = await this.#applyNewest(group, view);
    const newest = points().at(-1);
    if (newest === undefined) throw failure ?? noPoint(view.name, {});
    if (failure !== null && newest.backup !== backup)
      report.notes.push(
        `It lacks the newer backup ${backup}, which was not applied: ${failure.message}`,
      );
    return newest;
  }

  /** Resolves with the last failure, unless it is cancelled. */
  async #applyNewest(group: Group, { vm, name }: VmView): Promise<HoldfastError | null> {
    for (let attempt = 1; ; attempt += 1) {
      group.step(`Applying the newest backup of ${name}`);
      const failure = await this.#parts
        .catchUp(vm, group.task.control.step())
        .then(() => null, asHoldfastError);
      group.task.control.assertWanted();
      if (failure?.code !== 'backup-damaged' || attempt === maxAttempts) return failure;
    }
  }

  async #apply(group: Group, { vm, name }: VmView, backup: string): Promise<void> {
    const { views, timings } = this.#context;
    const hasIt = (): boolean =>
      recoveryPoints(views.find(vm).spec).some((one) => one.backup === backup);
    if (hasIt()) return;
    group.step(`Applying the last backup of ${name}`);
    const hint = advise`Try again, or call the switchover off with \`holdfast standby promote ${name}\` in the other cluster. ${option('at', '--at')} chooses an earlier recovery point.`;
    await this.#parts.catchUp(vm, group.task.control.step()).catch((cause: unknown) => {
      throw reworded(cause, (why) => `The last backup of VM ${name} was not applied: ${why}`, hint);
    });
    if (await group.until(hasIt, timings.changeTimeoutMs)) return;
    throw new HoldfastError(
      'unknown-backup',
      `The last backup of VM ${name}, ${backup}, is missing or damaged`,
      { hint },
    );
  }

  /** Wins the next number of the log, or notes that a forced promotion owes its entry. */
  async #claim(
    view: VmView,
    { plan, highest }: Decision,
    point: RecoveryPoint | null,
  ): Promise<void> {
    const context = this.#context;
    const { standby } = view.spec;
    const kind = plan.mode === 'forced' ? 'forced' : 'promoted';
    const before = ownershipOf(context, view.vm);
    const repository = standby ? namedAddress(context, standby.repository) : before?.repository;
    if (repository === undefined || (kind === 'promoted' && point === null)) return;
    const wanted = newEntry(context, copyOf(view), {
      number: highest + (kind === 'forced' ? forcedSkip : 1),
      kind,
      backup: point?.backup ?? null,
      base: momentOf(point ?? before?.restored ?? presentMoment(context, view)),
    });
    const entry =
      kind === 'forced'
        ? wanted
        : await requireRepositories(context).addHandover(repository, wanted);
    if (entry.vm !== view.vm || entry.kind !== kind) {
      const isRival = entry.vm !== view.vm && entry.kind !== 'damaged';
      const why = isRival ? takeoverText(entry) : 'its handovers have changed meanwhile';
      throw new HoldfastError('conflict', `VM ${view.name} was not promoted: ${why}`, {
        hint: isRival ? '' : 'Run the command again.',
      });
    }
    await changeOwnership(context, view.vm, (now) => {
      const settings = standby ? settingsOf(standby) : now?.settings;
      const ownName = standby?.hasOwnName ? view.name : now?.ownName;
      const owedTo = kind === 'forced' ? repository : now?.owedTo;
      return {
        repository,
        entry,
        isUnfinished: true,
        ...(settings && { settings }),
        ...(owedTo && { owedTo }),
        ...(ownName && { ownName }),
      };
    });
  }

  async #unmark(group: Group, { vm, spec }: VmView, backup: string | null): Promise<void> {
    const { storage, views, timings } = this.#context;
    const seen = spec.standby;
    if (seen === undefined) return;
    if (backup !== null) await group.follow(this.#activate.startHere(vm, { backup, seen }));
    else {
      await storage.changeSpec(vm, (before) => {
        const { standby, ...rest } = before;
        if (standby !== undefined) assertSameDemotion(before, seen);
        return rest;
      });
    }
    await group.until(() => views.find(vm).spec.standby === undefined, timings.changeTimeoutMs);
  }

  async #boot(group: Group, view: VmView): Promise<void> {
    const { views, power, settings } = this.#context;
    await group.awaitDependencies(view, (vm) => {
      const other = views.find(vm);
      const guest = views.running(other)?.guest;
      group.step(`Waiting for ${other.name}`);
      if (guest?.state !== 'running' || guest.service?.state === 'starting') return false;
      return other.spec.readyWhen !== 'heard' || guest.wasHeard === true;
    });
    group.step(`Starting ${view.name}`);
    await power.start(view.vm).catch((cause: unknown) => {
      if (isError(cause, 'already-running')) return;
      const poolHint = emptyPoolHint(views.find(view.vm).spec, settings);
      const hint = `${poolHint === null ? 'Solve that, and run' : `${poolHint} Then run`} \`holdfast standby promote ${view.name}\` again.`;
      throw reworded(cause, (why) => `VM ${view.name} was promoted, but not started: ${why}`, hint);
    });
  }
}

function notReleased(name: string, why: string): HoldfastError {
  return new HoldfastError('conflict', `VM ${name} may be running in another cluster: ${why}`, {
    hint: advise`Run \`holdfast standby demote ${name}\` there. If that cluster is down, use ${option('force', '--force')}.`,
  });
}
