// Shows on every page the tasks of all hosts that are in progress, and those that have failed until the user dismisses them.

import { signal } from '@preact/signals';
import { CircleAlert } from 'lucide-preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { hasTaskEnded } from '../../../src/model/operations/task.ts';
import type { TaskPageReply, TaskReply } from '../../../src/schema/tasks.ts';
import { useResource } from '../api/resource.ts';
import { session } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { Dialog, openDialog } from '../components/dialog.tsx';
import { Gaps } from '../components/gaps.tsx';
import { Advice, Paragraph } from '../components/states.tsx';
import { CancelTask, TaskState } from '../components/task-state.tsx';
import { formatTime, plural } from '../format.ts';

/** Each request asks every host. A user's request is noticed sooner, by its event. */
const pollMs = { idle: 15_000, active: 3000 };

/** Undefined until the first reply. */
const watched = signal<TaskPageReply | undefined>(undefined);

function split(tasks: readonly TaskReply[] = []) {
  return {
    active: tasks.filter((task) => !hasTaskEnded(task)),
    // A mistyped field has changed nothing, and concerns only its sender, who has been told.
    failed: tasks.filter((it) => hasTaskEnded(it) && it.error?.details?.kind !== 'invalid-field'),
  };
}

function Item({ task }: { task: TaskReply }) {
  const { title, user, host, startedAt, endedAt, error } = task;
  const time = endedAt === null ? `since ${formatTime(startedAt)}` : formatTime(endedAt);
  return (
    <li>
      <div>
        <strong>{title}</strong>{' '}
        <small class="muted">{[user, `on ${host}`, time].filter(Boolean).join(' · ')}</small>
        {error ? <Paragraph text={error.message} /> : <TaskState task={task} />}
        {error?.todo && <Advice text={error.todo} actions={error.actions} />}
      </div>
      {error ? <TaskState task={task} /> : <CancelTask task={task} />}
    </li>
  );
}

/** A task that has left the list of current tasks. */
function EndedItem({ id }: { id: string }) {
  const { data } = useResource('GET /v1/tasks/:id', { id });
  return data ? <Item task={data} /> : null;
}

function TasksDialog({ onDismiss }: { onDismiss: (until: number) => void }) {
  const { active, failed } = split(watched.value?.tasks);
  // What was in progress stays, with its result, for as long as the dialog is open.
  const seen = useRef(new Set<string>()).current;
  for (const { id } of active) seen.add(id);
  const ended = [...seen].filter((id) => !watched.value?.tasks.some((task) => task.id === id));
  const dismiss = () => onDismiss(Math.max(...failed.map(({ endedAt }) => endedAt ?? 0)));
  return (
    <Dialog title="Current tasks">
      <Gaps what="Tasks" gaps={watched.value?.missing ?? []} />
      <div class="row task-list-header">
        <a href="/tasks">All tasks</a>
        {failed.length > 0 && <Button onClick={dismiss}>Dismiss the failed</Button>}
      </div>
      {active.length === 0 && <p class="muted">No task is running.</p>}
      <ul class="task-list">
        {[...active, ...failed].map((task) => (
          <Item key={task.id} task={task} />
        ))}
        {ended.map((id) => (
          <EndedItem key={id} id={id} />
        ))}
      </ul>
    </Dialog>
  );
}

/** The time from which failures are shown. It is a host's time, and the browser keeps it for each user. */
function useFailedSince() {
  const key = `holdfast.failedSince.${session.value?.user}`;
  const [since, setSince] = useState(() => Number(localStorage.getItem(key)) || 0);
  function dismissUntil(at: number): void {
    const next = Math.floor(at) + 1;
    localStorage.setItem(key, String(next));
    setSince(next);
  }
  return [since, dismissUntil] as const;
}

export function TaskIndicator() {
  const [failedSince, dismissUntil] = useFailedSince();
  const { active, failed } = split(watched.value?.tasks);
  const { data } = useResource('GET /v1/tasks', {
    query: { active: true, failedSince },
    everyMs: active.length > 0 ? pollMs.active : pollMs.idle,
    when: ({ audit, type }) => audit !== undefined || type.startsWith('vm.migrat'),
  });
  useEffect(() => {
    if (data !== undefined) watched.value = data;
  }, [data]);
  useEffect(
    () => () => {
      watched.value = undefined;
    },
    [],
  );
  const first = active.find(({ state }) => state === 'running') ?? active[0];
  const percent = first?.progress.percent ?? null;
  const count = (tasks: readonly TaskReply[]) =>
    watched.value?.next ? `${tasks.length}+ tasks` : plural(tasks.length, 'task');
  return (
    <div class="task-indicator" aria-live="polite">
      {active.length + failed.length > 0 && (
        <button
          type="button"
          aria-haspopup="dialog"
          onClick={() => openDialog(<TasksDialog onDismiss={dismissUntil} />)}
        >
          {first && (
            <span class="tone-info">
              <span class="spinner" /> {count(active)} running
              {percent !== null && <small aria-hidden="true">{percent}%</small>}
            </span>
          )}
          {failed.length > 0 && (
            <span class="tone-danger">
              <CircleAlert size={14} aria-hidden="true" /> {count(failed)} failed
            </span>
          )}
        </button>
      )}
    </div>
  );
}
