// Gives the tasks that ended with their daemon an end in the history. The next daemon of their host does that, or the master
// if the host stays down, or whoever removes the host. See docs/internals/protocols/history.md, "Interrupted tasks".

import { isError } from '../../../model/errors.ts';
import type { EventType } from '../../../model/events.ts';
import type { HostId } from '../../../model/ids.ts';
import { sightOf } from '../../context/sight.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { isOnline } from '../../services/vm/views.ts';
import type { ClusterHistory } from './history.ts';
import { type OpenTask, openTasks, taskMarker, taskTypes } from './task-marks.ts';

/** Also the time that a new daemon leaves the other hosts to connect. */
const intervalMs = 5000;
/** A host that is silent for less may well go on with its tasks. */
const downAfterMs = 60_000;

/** The events for which people wait, and which these kinds of tasks have for any other failure. */
const failureEvents: Readonly<Record<string, EventType>> = {
  'backup.create': 'backup.failed',
  'backup.copy': 'backup.copyFailed',
};

export function reportInterruptedTasks(context: VmContext, history: ClusterHistory) {
  const { self, ha, storage, clock, upSinceMs, events, views, tasks } = context;
  /** This host, until its earlier daemons are dealt with, and the hosts that it has removed. */
  const due = new Set<HostId>();
  /** The hosts that this master has dealt with since they went down. */
  const done = new Set<string>();
  due.add(self);
  const job = context.jobs.add('interrupted-tasks', {
    intervalMs,
    mayFail: true,
    isWanted: () => history.recorder.isDurable,
    run: () => review(),
  });

  async function review(): Promise<'idle' | undefined> {
    if (!history.recorder.hasEarlierRuns) due.delete(self);
    for (const host of [...due]) {
      const why = host === self ? `the daemon of ${host} ended` : `${host} was removed`;
      if (await report(host, why)) due.delete(host);
    }
    const isMaster = ha.hosts().some(({ host, state }) => host === self && state === 'master');
    const silent = ha.hosts().filter((it) => isMaster && !isOnline(it) && !done.has(it.host));
    for (const { host, silentForMs } of silent) {
      const isDown = (silentForMs ?? clock.now() - upSinceMs()) >= downAfterMs;
      if (!isDown || storage.graces().has(host) || sightOf(context).lacksMajority) continue;
      if (await report(host, `${host} went down`)) done.add(host);
    }
    return due.size + silent.length === 0 ? 'idle' : undefined;
  }

  /** Resolves with false if a host that is up has not answered, because it may know of a task's end. */
  async function report(host: HostId, why: string): Promise<boolean> {
    const marks = await history.read({ hosts: [host], types: taskTypes }).catch(noEvents);
    const open = openTasks(marks.events).filter(({ run }) => run !== history.recorder.run);
    const told = open.length === 0 ? marks : await history.read({ types: ['task.interrupted'] });
    const online: string[] = ha.hosts().flatMap((it) => (isOnline(it) ? it.host : []));
    const gaps = [...marks.gaps, ...told.gaps];
    if (gaps.some((gap) => gap.reason === 'unreachable' && online.includes(gap.host))) return false;
    if (host !== self && online.includes(host)) return true;
    for (const task of open) {
      const isTold = told.events.some(
        ({ details }) => details?.['task'] === task.task && details['host'] === host,
      );
      if (!isTold) emit(task, why);
      // Another host's event may expire before the mark does.
      if (host === self) history.recorder.mark('mark.taskEnded', { task: task.task });
    }
    return true;
  }

  function emit(open: OpenTask, why: string): void {
    const { task, kind, title, host, vm, vmName, project, user, startedAt } = open;
    const about = { ...(vm && { vm }), ...(vmName && { vmName }), ...(project && { project }) };
    const add = (type: EventType, text: string, more = {}): void => {
      const details = { task, kind, host, user, startedAt, ...more };
      events.add({ at: clock.wallTime(), host: self, type, ...about, text, subjects: [], details });
    };
    const rest = remarkOn(open);
    add('task.interrupted', `The task "${title}" was cut short, because ${why}${rest}`);
    // A schedule reports its backup, when it ends the claim in the VM's record.
    const failure = open.isScheduled && kind === 'backup.create' ? undefined : failureEvents[kind];
    const details = {
      code: 'outcome-unknown',
      ...(kind === 'backup.create' && { schedule: null }),
    };
    if (failure !== undefined)
      add(failure, `The task "${title}" has failed, because ${why}`, details);
  }

  /** Says what may have happened without the task. A migration's target finishes the switch by itself. */
  function remarkOn({ isFollower, kind, vm }: OpenTask): string {
    if (isFollower) return '. Its work does not depend on the task';
    const view = kind === 'vm.migrate' && vm !== null ? storage.vm(vm) : null;
    const place = view && views.running(view);
    return place ? `. The VM is on ${place.host} now` : '';
  }

  tasks.watch(taskMarker(context, history.recorder));
  history.recorder.onOpened = () => job.start();
  events.onEvent(({ type, details }) => {
    const host = details?.['host'] as HostId | undefined;
    if (host !== undefined && (type === 'host.up' || type === 'host.removed')) done.delete(host);
    if (type === 'host.removed' && host !== undefined && host !== self) due.add(host);
    if (['host.failed', 'host.removed', 'master.elected', 'cluster.upgraded'].includes(type))
      job.wake();
  });
}

/** A removed host may have left no events. */
function noEvents(error: unknown) {
  if (!isError(error, 'unknown-host')) throw error;
  return { events: [], gaps: [] };
}
