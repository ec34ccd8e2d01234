// What the tests of linked disks ask of their cluster.

import { expect } from 'vitest';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import { rbdDisks } from '../../../../src/model/vm/vm.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import type { WebOnCeph } from './web-on-ceph.ts';

export function linksOf({
  cluster,
  manager,
  ceph,
}: Pick<WebOnCeph, 'cluster' | 'manager' | 'ceph'>) {
  async function ended(begun: Promise<Task>): Promise<Task> {
    for (let task = await cluster.wait(begun); ; await cluster.run(200)) {
      task = await cluster.wait(manager.tasks.get(task.id));
      if (hasTaskEnded(task)) return task;
    }
  }
  const diskOf = (vm: string, index: number) => rbdDisks(manager.vm(vm).spec.disks)[index];
  return {
    cluster,
    manager,
    ceph,
    ended,
    /** Resolves with the result of a task that must succeed. */
    async done(begun: Promise<Task>): Promise<unknown> {
      const { error, result } = await ended(begun);
      expect(error).toBeNull();
      return result;
    },
    imageOf: (vm: string, index = 0) => ceph.image(diskOf(vm, index)?.image ?? ''),
    depthOf: (vm: string, index = 0) => diskOf(vm, index)?.linkDepth,
    callsOf: (name: string) => ceph.calls.filter(({ call }) => call === name).length,
  };
}
