// The long operations of all hosts, with their progress.

import './history.css';
import { ListChecks } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { TaskReply } from '../../../../src/schema/tasks.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Button } from '../../components/button.tsx';
import { CheckField } from '../../components/fields.tsx';
import { Gaps } from '../../components/gaps.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState, Loaded, Paragraph } from '../../components/states.tsx';
import { type Column, TableCard } from '../../components/table.tsx';
import { CancelTask, TaskState } from '../../components/task-state.tsx';
import { formatDuration, formatTime } from '../../format.ts';

const pageTasks = 100;
const maxTasks = 1000;
const pollMs = 1500;

const columns: readonly Column<TaskReply>[] = [
  {
    header: 'Task',
    cell: ({ id, title, error, vm, vmName, projects }) => (
      <>
        {vm === null || vmName === null ? title : <a href={path`/vms/${vmName}`}>{title}</a>}
        {projects && (
          <>
            {' · '}
            <a href={path`/vms?batch=${id}`}>Results</a>
          </>
        )}
        {error && <Paragraph text={error.message} isMuted />}
      </>
    ),
  },
  {
    header: 'State',
    width: '22%',
    cell: (task) => (
      <div class="task-state">
        <TaskState task={task} />
        <CancelTask task={task} />
      </div>
    ),
  },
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
];

export function TasksPage() {
  const [isActiveOnly, setActiveOnly] = useState(false);
  const [limit, setLimit] = useState(pageTasks);
  const page = useResource('GET /v1/tasks', {
    query: { limit, active: isActiveOnly },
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
            <TableCard
              label="Tasks"
              columns={columns}
              rows={tasks}
              empty={
                <EmptyState
                  icon={ListChecks}
                  title={isActiveOnly ? 'No active tasks' : 'No recent tasks'}
                >
                  Long operations, such as migrations and imports, appear here.
                </EmptyState>
              }
            />
            {next !== null && limit < maxTasks && (
              <Button onClick={() => setLimit(maxTasks)}>Show older</Button>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
