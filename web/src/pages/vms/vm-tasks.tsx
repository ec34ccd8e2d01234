// The progress of a VM's tasks.

import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { useResource } from '../../api/resource.ts';
import { Card } from '../../components/card.tsx';
import { CancelTask, TaskState } from '../../components/task-state.tsx';

/** The active tasks whose kind matches. */
export function VmTasks({ vm, kinds }: { vm: VmReply; kinds: RegExp }) {
  const page = useResource('GET /v1/tasks', { query: { active: true, vm: vm.id }, everyMs: 1500 });
  return (page.data?.tasks ?? [])
    .filter(({ kind }) => kinds.test(kind))
    .map((task) => (
      <Card key={task.id} title={task.title} actions={<CancelTask task={task} />}>
        <TaskState task={task} />
      </Card>
    ));
}
