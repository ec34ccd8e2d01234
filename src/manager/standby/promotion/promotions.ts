// `standby promote`: wins the right to run each VM, removes its mark, and starts it. Each step can be repeated. See
// docs/internals/protocols/switchover.md.

import type { Handover } from '../../../model/backup/handover.ts';
import { utcText } from '../../../model/calendar/local-time.ts';
import { asHoldfastError, HoldfastError, isError, reworded } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import type { Control } from '../../../model/operations/control.ts';
import { assertSameDemotion, type Demotion } from '../../../model/standby/demotion.ts';
import { recoveryPoints } from '../../../model/standby/recovery-points.ts';
import { settingsOf } from '../../../model/standby/standby.ts';
import type {
  Outcomes,
  PlanRequest,
  PromoteRequest,
  PromotionPlan,
} from '../../../schema/standby/promotion.ts';
import type { Task } from '../../../schema/tasks.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { requireRepositories } from '../../backup/create/backup-job.ts';
import type { ManagerContext } from '../../context/manager.ts';
import type { DefinedTask } from '../../tasks/definition.ts';
import { assertAccessible } from '../../vm/in-use.ts';
import { Group, type Report, selected, titleOf } from './group.ts';
import {
  changeOwnership,
  namedAddress,
  newEntry,
  ownershipOf,
  successorOf,
  takeoverText,
} from './ownership.ts';
import { type Choice, isOwner, noPoint, planOf, planWithoutPoint } from './plan.ts';
import { type IsSchedule, takeOverSchedules } from './schedules.ts';
import type { TakeoverWatch } from './takeover-watch.ts';

type Order = PromoteRequest['vms'][number];

interface Parts {
  readonly watch: TakeoverWatch;
  readonly catchUp: (vm: VmId, control: Control) => Promise<void>;
}

interface Decision {
  readonly plan: PromotionPlan;
  /** The number in the log that the VM must win. */
  readonly number?: number;
}

export class Promotions {
  readonly #context: ManagerContext;
  readonly #parts: Parts;
  readonly #activate: DefinedTask<{ backup: string; seen: Demotion }, object>;

  constructor(context: ManagerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
    this.#activate = context.dispatcher.define({
      kind: 'standby.activate',
      feature: 'A standby VM',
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

  async plan(request: PlanRequest): Promise<{ vms: PromotionPlan[] }> {
    const applies = ({ vm, spec }: VmView): boolean =>
      spec.standby !== undefined || ownershipOf(this.#context, vm)?.isUnfinished === true;
    const views = await selected(this.#context, request, 'standby VM', applies);
    const decisions = await Promise.all(views.map((view) => this.#decide(view, request)));
    return { vms: decisions.map(({ plan }) => plan) };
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
    const started = tasks.start(spec, (task) => {
      const group = new Group(context, task, all);
      return group.run(async (view, report) => {
        const { vm } = view;
        await group.limited(() =>
          this.#promote(group, orders.get(vm) as Order, isSchedule, report),
        );
        if (request.start !== false && !view.spec.template) await this.#boot(group, view);
        await changeOwnership(context, vm, (now) => now && { ...now, isUnfinished: false });
        // If this fails, the host on duty tries again.
        void this.#parts.watch.settle(vm).catch(() => undefined);
      });
    });
    return tasks.stateOf(started);
  }

  async #decide(view: VmView, choice: Choice, force = false): Promise<Decision> {
    const context = this.#context;
    const { standby } = view.spec;
    if (standby === undefined || standby.demoting !== undefined)
      return { plan: planWithoutPoint(view, successorOf(context, view.vm), choice) };
    const last = force ? 'it is forced' : await this.#lastHandover(view, standby.repository);
    const plan = planOf(view, last, choice, context.clock.wallTime());
    return typeof last === 'string' ? { plan } : { plan, number: (last?.number ?? 0) + 1 };
  }

  async #lastHandover(view: VmView, repository: string): Promise<Handover | null | string> {
    const at = namedAddress(this.#context, repository);
    const used = ownershipOf(this.#context, view.vm)?.repository ?? at;
    try {
      const last = await this.#parts.watch.last(at, view);
      return isOwner(view, last) && used.id !== at.id
        ? 'it was handed over through another repository'
        : last;
    } catch (error) {
      return `the repository cannot be read (${asHoldfastError(error).message})`;
    }
  }

  async #promote(
    group: Group,
    order: Order,
    isSchedule: IsSchedule,
    report: Report,
  ): Promise<void> {
    const context = this.#context;
    const view = context.views.find(order.vm);
    const { vm, name } = view;
    const { standby } = view.spec;
    assertAccessible(view);
    const decision = await this.#decide(view, order, order.force);
    const { mode, backup, createdAt, text } = decision.plan;
    if (mode === 'impossible') throw noPoint(name, order);
    if (mode === 'forced' && !order.force) throw notReleased(name, text);
    if (mode === 'planned' && standby === undefined) return;
    if (backup !== null && createdAt !== null) {
      await this.#apply(group, view, backup);
      report.point = { backup, createdAt };
    }
    group.step(`Promoting ${name}`);
    await this.#claim(view, decision);
    if (standby !== undefined && backup !== null) {
      const latest = context.views.find(vm).spec.standby ?? standby;
      const notes = await takeOverSchedules(context, view, latest, isSchedule).catch(
        (error: unknown) => [
          `Its backup schedules were not taken over: ${asHoldfastError(error).message}`,
        ],
      );
      report.notes.push(...notes);
    }
    await this.#unmark(group, view, backup);
    const how = `${mode === 'forced' ? ' by force' : ''}${createdAt === null ? '' : `, with its data of ${utcText(createdAt)}`}`;
    context.emit('standby.promoted', `VM ${name} was promoted${how}`, view, {
      backup,
      forced: mode === 'forced',
    });
  }

  async #apply(group: Group, { vm, name }: VmView, backup: string): Promise<void> {
    const { views, timings } = this.#context;
    const hasIt = (): boolean =>
      recoveryPoints(views.find(vm).spec).some((one) => one.backup === backup);
    if (hasIt()) return;
    group.step(`Applying the last backup of ${name}`);
    const todo = `Try again, or call the switchover off with \`holdfast standby promote ${name}\` in the other cluster. --at chooses an earlier recovery point.`;
    await this.#parts.catchUp(vm, group.task.control.step()).catch((cause: unknown) => {
      throw reworded(cause, (why) => `The last backup of VM ${name} was not applied: ${why}`, todo);
    });
    if (await group.until(hasIt, timings.changeTimeoutMs)) return;
    throw new HoldfastError(
      'unknown-backup',
      `The last backup of VM ${name}, ${backup}, is missing or damaged`,
      { todo },
    );
  }

  /** Wins the next number of the log, or notes that a forced promotion owes its entry. */
  async #claim(view: VmView, { plan, number = 0 }: Decision): Promise<void> {
    const context = this.#context;
    const { standby } = view.spec;
    const kind = plan.mode === 'forced' ? 'forced' : 'promoted';
    const repository = standby
      ? namedAddress(context, standby.repository)
      : ownershipOf(context, view.vm)?.repository;
    if (repository === undefined || (kind === 'promoted' && number === 0)) return;
    const wanted = newEntry(context, view, { number, kind, backup: plan.backup });
    const entry =
      kind === 'forced'
        ? wanted
        : await requireRepositories(context).addHandover(repository, wanted);
    if (entry.vm !== view.vm || entry.kind !== kind) {
      const isRival = entry.vm !== view.vm && entry.kind !== 'damaged';
      const why = isRival ? takeoverText(entry) : 'its handovers have changed meanwhile';
      throw new HoldfastError('conflict', `VM ${view.name} was not promoted: ${why}`, {
        todo: isRival ? '' : 'Run the command again.',
      });
    }
    const settings = standby && { settings: settingsOf(standby) };
    await changeOwnership(context, view.vm, (now) => ({
      ...now,
      ...settings,
      repository,
      entry,
      isUnfinished: true,
    }));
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
    const { views, power } = this.#context;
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
      const todo = `Solve that, and run \`holdfast standby promote ${view.name}\` again.`;
      throw reworded(cause, (why) => `VM ${view.name} was promoted, but not started: ${why}`, todo);
    });
  }
}

function notReleased(name: string, why: string): HoldfastError {
  return new HoldfastError('conflict', `VM ${name} may be running in another cluster: ${why}`, {
    todo: `Run \`holdfast standby demote ${name}\` there. If that cluster is down, use --force.`,
  });
}
