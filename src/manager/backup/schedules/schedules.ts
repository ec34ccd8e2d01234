// `backup schedule set|list|run|remove`. Any host that reaches the VM's record can change its schedules.

import {
  planFrom,
  type Schedule,
  type ScheduleSettings,
  scheduleLimits,
} from '../../../model/backup/schedule.ts';
import { parseCalendar } from '../../../model/calendar/calendar.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { labelRule } from '../../../model/names.ts';
import type { BackupScheduleBody } from '../../../schema/backup/schedules.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { Forwarding } from '../../forward/forwarding.ts';
import { assertAccessible } from '../../vm/in-use.ts';
import { refused } from '../../vm/refused.ts';
import { requireRepositories } from '../create/backup-job.ts';
import { openTarget } from '../target.ts';
import type { BackupSchedules, ScheduleInfo } from './api.ts';
import type { ScheduleContext } from './context.ts';
import { checkCopySettings } from './copies.ts';
import { onDutyHere } from './duty.ts';
import { changeSchedule, infoOf, readSchedules, scheduleInfos } from './records.ts';
import { Scheduler } from './scheduler.ts';

/** So that the results of all runs still fit into one metadata value. */
const maxPathBytes = 2048;

export function createSchedules(context: ScheduleContext, { routed }: Forwarding): BackupSchedules {
  new Scheduler(context).start();
  const schedules = new Schedules(context);
  return {
    list: (vm) => schedules.list(vm),
    own: () => scheduleInfos(context, onDutyHere(context)),
    set: routed('setSchedule', schedules.set.bind(schedules)),
    run: routed('runSchedule', schedules.run.bind(schedules)),
    setPaused: routed('pauseSchedule', schedules.setPaused.bind(schedules)),
    remove: routed('removeSchedule', schedules.remove.bind(schedules)),
  };
}

class Schedules {
  readonly #context: ScheduleContext;

  constructor(context: ScheduleContext) {
    this.#context = context;
  }

  async list(nameOrId?: string): Promise<readonly ScheduleInfo[]> {
    await this.#context.storage.caughtUp();
    if (nameOrId !== undefined) {
      const view = this.#context.views.find(nameOrId);
      return this.#of(view).map((it) => this.#info(view, it));
    }
    const all = scheduleInfos(this.#context);
    return all.sort((a, b) => Number(a.vmName > b.vmName) - Number(a.vmName < b.vmName));
  }

  async set(nameOrId: string, name: string, request: BackupScheduleBody): Promise<ScheduleInfo> {
    const { clock, emit, upgrade } = this.#context;
    const { newRepository, ...settings } = request;
    assertValid(name, settings);
    const copyId = checkCopySettings(this.#context, settings);
    for (const check of [settings.verify, settings.test]) {
      if (check === undefined) continue;
      parseCalendar(check);
      upgrade.require('A schedule that verifies or tests');
    }
    const view = await this.#find(nameOrId);
    assertAccessible(view);
    assertRoom(view, name, this.#of(view));
    const { repository: path, keyFile, calendar } = settings;
    const at = { path, ...(keyFile === undefined ? {} : { keyFile }) };
    const repositories = requireRepositories(this.#context);
    const { id: repositoryId } = await openTarget(this.#context, repositories, at, newRepository);
    if (copyId === repositoryId)
      throw refused('copyTo', `it is the same repository as ${path}`, '');
    const info = await this.#change(view, name, (current, all) => {
      assertRoom(view, name, all);
      const { running = null, last = null, paused } = current ?? {};
      const same = current?.repositoryId === repositoryId ? current : null;
      const { lastSuccessAt = null, checkedAt } = same ?? {};
      const { nextAt, plannedAt, missedAt } =
        current?.calendar === calendar ? current : planFrom(settings, clock.wallTime());
      const progress = { nextAt, plannedAt, missedAt, running, last, lastSuccessAt };
      return {
        name,
        ...settings,
        repositoryId,
        ...progress,
        ...(paused === undefined ? {} : { paused }),
        ...(checkedAt && { checkedAt }),
      };
    });
    const text = `Schedule ${name} backs up VM ${view.name} to ${path}: ${calendar}`;
    emit('backup.scheduleSet', text, view, { schedule: name });
    return info;
  }

  async run(nameOrId: string, name: string): Promise<ScheduleInfo> {
    const view = await this.#find(nameOrId);
    const now = this.#context.clock.wallTime();
    return this.#change(view, name, (current) => {
      if (current === null) throw unknownSchedule(view, name);
      if (current.paused !== undefined) {
        throw new HoldfastError(
          'conflict',
          `Schedule ${name} of VM ${view.name} is paused: ${current.paused}`,
          {
            todo: `Resume it first: \`holdfast backup schedule resume ${view.name} ${name}\`.`,
          },
        );
      }
      return current.nextAt <= now ? current : { ...current, nextAt: now, plannedAt: now };
    });
  }

  async setPaused(nameOrId: string, name: string, isPaused: boolean): Promise<ScheduleInfo> {
    const { clock, emit, upgrade } = this.#context;
    upgrade.require('A paused backup schedule');
    const view = await this.#find(nameOrId);
    const info = await this.#change(view, name, (current) => {
      if (current === null) throw unknownSchedule(view, name);
      const { paused, ...active } = current;
      if (isPaused) return { ...active, paused: paused ?? 'a user has paused it' };
      return paused === undefined ? current : { ...active, ...planFrom(active, clock.wallTime()) };
    });
    const text = `Schedule ${name} of VM ${view.name} was ${isPaused ? 'paused' : 'resumed'}`;
    emit('backup.scheduleSet', text, view, { schedule: name });
    return info;
  }

  async remove(nameOrId: string, name: string): Promise<ScheduleInfo> {
    const view = await this.#find(nameOrId);
    const removed = this.#of(view).find((it) => it.name === name);
    if (removed === undefined) throw unknownSchedule(view, name);
    await changeSchedule(this.#context, view.vm, name, () => null);
    const text = `Schedule ${name} of VM ${view.name} was removed`;
    this.#context.emit('backup.scheduleRemoved', text, view, { schedule: name });
    return this.#info(view, removed);
  }

  async #find(nameOrId: string): Promise<VmView> {
    const { upgrade, storage, views } = this.#context;
    upgrade.require('A backup schedule');
    await storage.caughtUp();
    return views.find(nameOrId);
  }

  async #change(
    view: VmView,
    name: string,
    edit: (current: Schedule | null, all: readonly Schedule[]) => Schedule,
  ): Promise<ScheduleInfo> {
    let result!: Schedule;
    await changeSchedule(this.#context, view.vm, name, (...now) => (result = edit(...now)));
    return this.#info(view, result);
  }

  #of({ vm }: VmView): Schedule[] {
    return readSchedules(this.#context, [vm]).map(({ schedule }) => schedule);
  }

  #info(view: VmView, schedule: Schedule): ScheduleInfo {
    return infoOf(view, schedule, this.#context.clock.wallTime());
  }
}

function assertValid(name: string, { calendar, repository, keyFile, keep }: ScheduleSettings) {
  if (!labelRule.allows(name)) throw refused('name', `expected ${labelRule.syntax}`);
  parseCalendar(calendar);
  if (keep !== undefined && Object.keys(keep).length === 0) {
    throw refused('keep', 'it has no rule; leave it out to keep all backups');
  }
  if (new TextEncoder().encode(JSON.stringify([repository, keyFile])).length > maxPathBytes) {
    throw refused('repository', `with the key file, the paths exceed ${maxPathBytes} bytes`);
  }
}

function assertRoom(view: VmView, name: string, all: readonly Schedule[]): void {
  const { maxPerVm } = scheduleLimits;
  if (all.filter((it) => it.name !== name).length < maxPerVm) return;
  const text = `VM ${view.name} has ${maxPerVm} backup schedules, which is the limit`;
  const todo = `Change or remove one: \`holdfast backup schedule list ${view.name}\`.`;
  throw new HoldfastError('no-capacity', text, { todo });
}

function unknownSchedule(view: VmView, name: string): HoldfastError {
  const todo = `Run \`holdfast backup schedule list ${view.name}\` to see its schedules.`;
  const text = `VM ${view.name} has no backup schedule ${name}`;
  return new HoldfastError('unknown-object', text, { todo });
}
