// The progress of downloads and copies whose image or VM does not exist yet.

import { useResource } from '../../api/resource.ts';
import { Card } from '../../components/card.tsx';
import { CancelTask, TaskState } from '../../components/task-state.tsx';

export function ActiveTasks({ kind, vmName }: { kind: string; vmName?: string }) {
  const page = useResource('GET /v1/tasks', { query: { active: true }, everyMs: 1500 });
  return (page.data?.tasks ?? [])
    .filter((task) => task.kind === kind && (vmName === undefined || task.vmName === vmName))
    .map((task) => (
      <Card key={task.id} title={task.title} actions={<CancelTask task={task} />}>
        <TaskState task={task} />
      </Card>
    ));
}
