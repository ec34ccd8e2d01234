// The long operations of all hosts, with their progress.

import { ListChecks } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { TaskPageReply, TaskReply } from '../../../../src/api/schema/operations/tasks.ts';
import { api, path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Badge, type Tone } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { confirm } from '../../components/dialog.tsx';
import { CheckField } from '../../components/fields.tsx';
import { Gaps } from '../../components/gaps.tsx';
import { Page } from '../../components/page.tsx';
import { Progress } from '../../components/progress.tsx';
import { EmptyState, Loaded, Sentence } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { formatDuration, formatTime } from '../../format.ts';

const pageTasks = 100;
const maxTasks = 1000;
const pollMs = 1500;

const states: Readonly<Record<TaskReply['state'], readonly [string, Tone]>> = {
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
    run: () => api.post(path`/v1/tasks/${task.id}/cancel`, {}),
  });
}

function State({ task }: { task: TaskReply }) {
  const { percent, text } = task.progress;
  if (task.state !== 'running')
    return <Badge tone={states[task.state][1]}>{states[task.state][0]}</Badge>;
  const note = [percent === null ? '' : `${percent}%`, text].filter(Boolean).join(' · ');
  return (
    <Progress
      label={task.title}
      fraction={percent === null ? null : percent / 100}
      text={note || 'Running'}
    />
  );
}

const columns: readonly Column<TaskReply>[] = [
  {
    header: 'Task',
    cell: ({ title, error, vm, vmName }) => (
      <>
        {vm === null || vmName === null ? title : <a href={path`/vms/${vmName}`}>{title}</a>}
        {error && (
          <p class="muted">
            <Sentence text={error.message} />
          </p>
        )}
      </>
    ),
  },
  { header: 'State', width: '18%', cell: (task) => <State task={task} /> },
  { header: 'Host', secondary: true, cell: ({ host }) => host },
  { header: 'User', secondary: true, cell: ({ user }) => user ?? '–' },
  {
    header: 'Started',
    secondary: true,
    cell: ({ startedAt }) => <span class="nowrap">{formatTime(startedAt)}</span>,
  },
  {
    header: 'Took',
    secondary: true,
    cell: ({ startedAt, endedAt }) =>
      endedAt === null ? '–' : <span class="nowrap">{formatDuration(endedAt - startedAt)}</span>,
  },
  {
    header: 'Actions',
    align: 'end',
    cell: (task) =>
      task.cancelRole !== null && (
        <Button needs={task.cancelRole} onClick={() => askToCancel(task)}>
          Cancel
        </Button>
      ),
  },
];

export function TasksPage() {
  const [isActiveOnly, setActiveOnly] = useState(false);
  const [limit, setLimit] = useState(pageTasks);
  const page = useResource<TaskPageReply>(`/v1/tasks?limit=${limit}&active=${isActiveOnly}`, {
    everyMs: pollMs,
  });
  return (
    <Page
      title="Tasks"
      actions={
        <CheckField label="Only active tasks" value={isActiveOnly} onChange={setActiveOnly} />
      }
    >
      <Loaded resource={page}>
        {({ tasks, next, missing }) => (
          <>
            <Gaps what="Tasks" gaps={missing} />
            <Card flush>
              <Table
                label="Tasks"
                columns={columns}
                rows={tasks}
                rowKey={({ id }) => id}
                empty={
                  <EmptyState
                    icon={ListChecks}
                    title={isActiveOnly ? 'No active tasks' : 'No recent tasks'}
                  >
                    Long operations, such as migrations and imports, appear here.
                  </EmptyState>
                }
              />
            </Card>
            {next !== null && limit < maxTasks && (
              <Button onClick={() => setLimit(maxTasks)}>Show older</Button>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
