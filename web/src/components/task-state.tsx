// A task's state or progress, the button that cancels it, and the cards of the active tasks.

import { mayMemberCancel } from '../../../src/model/operations/task.ts';
import type { TaskReply } from '../../../src/schema/tasks.ts';
import { call } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Badge, badge, type Word } from './badge.tsx';
import { Button } from './button.tsx';
import { Card } from './card.tsx';
import { confirm } from './dialog.tsx';
import { Progress } from './progress.tsx';

const states: Readonly<Record<TaskReply['state'], Word>> = {
  queued: ['Queued', 'neutral'],
  running: ['Running', 'info'],
  succeeded: ['Succeeded', 'good'],
  failed: ['Failed', 'danger'],
  cancelled: ['Cancelled', 'neutral'],
};

function askToCancel(task: TaskReply): void {
  confirm({
    title: 'Cancel this task?',
    body: `${task.title}. It may run on while it cleans up.`,
    action: 'Cancel the task',
    run: () => call('POST /v1/tasks/:id/cancel', { id: task.id }),
  });
}

export function TaskState({ task }: { task: TaskReply }) {
  const { percent, text } = task.progress;
  if (task.state === 'queued' && text !== '')
    return <Progress label={task.title} fraction={0} text={text} />;
  if (task.state === 'succeeded' && task.warning !== undefined) {
    return (
      <>
        <Badge tone="warning">Succeeded</Badge> <small>{task.warning}</small>
      </>
    );
  }
  if (task.state !== 'running') return badge(states[task.state]);
  const note = [percent === null ? '' : `${percent}%`, text].filter(Boolean).join(' · ');
  return (
    <Progress
      label={task.title}
      fraction={percent === null ? null : percent / 100}
      text={note || 'Running'}
    />
  );
}

export function CancelTask({ task }: { task: TaskReply }) {
  if (task.endedAt === null && task.finalStep !== undefined) {
    return <small class="muted">Too late to cancel: {task.finalStep}</small>;
  }
  return (
    task.cancelRole !== null && (
      <Button
        needs={{ role: task.cancelRole, ...(mayMemberCancel(task) && { members: 'checked' }) }}
        onClick={() => askToCancel(task)}
      >
        Cancel
      </Button>
    )
  );
}

export function RunningTask({ id }: { id: string }) {
  const { data } = useResource('GET /v1/tasks/:id', { id, everyMs: 1000 });
  return data ? (
    <div class="stack">
      <TaskState task={data} />
      <div>
        <CancelTask task={data} />
      </div>
    </div>
  ) : null;
}

/** With `vm`, only the tasks of that VM are asked for. */
export function ActiveTasks({ vm, shows }: { vm?: string; shows: (task: TaskReply) => boolean }) {
  const page = useResource('GET /v1/tasks', { query: { active: true, vm }, everyMs: 1500 });
  return page.data?.tasks.filter(shows).map((task) => (
    <Card key={task.id} title={task.title} actions={<CancelTask task={task} />}>
      <TaskState task={task} />
    </Card>
  ));
}
