// The marks that tasks leave in the history when they begin and end, and the tasks that have only the first. Users see no
// marks. See docs/internals/protocols/history.md, "Interrupted tasks".

import type { HostId, VmId } from '../../../model/ids.ts';
import type { HistoryEvent, MigrationDetails } from '../../../model/monitoring/history.ts';
import type { HostContext } from '../../context/host.ts';
import type { TaskWatcher } from '../../services/tasks/registry.ts';
import type { Recorder } from './recorder.ts';

/** Routine work is marked at once only once in this period, so that it does not displace the events. */
const routinePeriodMs = 86_400_000;
/** Its other runs are marked when they have lasted so long. */
const routineAfterMs = 120_000;

/** The `details` of `mark.taskBegan`. */
export type MarkedTask = {
  readonly task: string;
  readonly kind: string;
  readonly title: string;
  readonly vm: VmId | null;
  readonly vmName: string | null;
  readonly project?: string;
  readonly user: string | null;
  readonly startedAt: number;
  readonly isScheduled?: true;
  /** The task only follows work that runs by itself. */
  readonly isFollower?: true;
};

export type OpenTask = MarkedTask & { readonly host: HostId; readonly run: string };

/** A migration needs no marks, because its source has an event for its beginning and for each end. */
export const taskTypes = ['mark', 'vm.migrating', 'vm.migrated', 'vm.migrationFailed'];

export function taskMarker({ clock, jobs }: HostContext, recorder: Recorder): TaskWatcher {
  let routine = { sinceMs: clock.now(), titles: new Set<string>() };

  function isRepeated(title: string): boolean {
    if (clock.now() - routine.sinceMs >= routinePeriodMs)
      routine = { sinceMs: clock.now(), titles: new Set() };
    return routine.titles.size === routine.titles.add(title).size;
  }

  return ({ id: task, kind, title, vm, vmName, project, user, startedAt }, spec) => {
    if (!recorder.isDurable) return () => undefined;
    let isOpen = false;
    const begin = (): void => {
      isOpen = true;
      recorder.mark('mark.taskBegan', {
        ...{ task, kind, title, vm, vmName, user, startedAt },
        ...(project && { project }),
        ...(spec.rank === 'scheduled' && { isScheduled: true }),
        ...(spec.isFollower && { isFollower: true }),
      } satisfies MarkedTask);
    };
    const timer = spec.isRoutine && isRepeated(title) ? jobs.after(routineAfterMs, begin) : null;
    if (timer === null) begin();
    return () => {
      timer?.cancel();
      if (isOpen) recorder.mark('mark.taskEnded', { task });
      isOpen = false;
    };
  };
}

/** `events` are of `taskTypes`, in any order. A task that returns to a host begins there twice, and ends twice. */
export function openTasks(events: readonly HistoryEvent[]): OpenTask[] {
  const open = new Map<string, OpenTask>();
  const balance = new Map<string, number>();
  for (const event of events) {
    const { host, run, details } = event;
    const key = JSON.stringify([host, details?.['task'] ?? details?.['migration']]);
    const task = begunBy(event);
    if (task !== null) open.set(key, { ...task, host, run });
    balance.set(key, (balance.get(key) ?? 0) + (task === null ? -1 : 1));
  }
  return [...open].flatMap(([key, task]) => ((balance.get(key) ?? 0) > 0 ? task : []));
}

function begunBy(event: HistoryEvent): MarkedTask | null {
  const { type, vm = null, vmName = null, project, details } = event;
  if ((type as string) === 'mark.taskBegan') return details as MarkedTask;
  if (type !== 'vm.migrating' || details === undefined) return null;
  const { migration: task, from, to, startedAt } = details as MigrationDetails;
  const title = `Migrate VM ${vmName} from ${from} to ${to}`;
  const about = { vm, vmName, ...(project && { project }) };
  return { task, kind: 'vm.migrate', title, ...about, user: null, startedAt };
}
