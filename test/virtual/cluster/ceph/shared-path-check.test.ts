// A disk moves to a file only if another host can open that file.

import { expect, it, onTestFinished } from 'vitest';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import { locationOf } from '../../../../src/model/storage/disk-move.ts';
import { Hypervisor } from '../../../../src/simulator/world/guest/hypervisor.ts';
import { MiB, WebOnCeph } from './web-on-ceph.ts';

/** Lets the simulated hosts create files, which their guests cannot use. Returns the names that exist. */
function allowTargetFiles(): Set<string> {
  const files = new Set<string>();
  const original = Object.getOwnPropertyDescriptor(Hypervisor.prototype, 'driver')!;
  const targetFiles = {
    create: async (path) => void files.add(path),
    remove: async (path) => void files.delete(path),
  };
  Hypervisor.prototype.driver = function (daemon) {
    return { ...original.value.call(this, daemon), targetFiles };
  };
  onTestFinished(() => void Object.defineProperty(Hypervisor.prototype, 'driver', original));
  return files;
}

it("refuses a file that only the VM's host can open, and removes it", async () => {
  const files = allowTargetFiles();
  const web = await WebOnCeph.running([{ sizeBytes: 4 * MiB }]);
  const { cluster, manager } = web;
  for (const other of cluster.world.machines.slice(1))
    other.sharedStorageProblem = 'it does not exist';
  const { id } = await cluster.wait(
    manager.moveDisk('web', 'disk0', { to: '/local/web.raw' }, null),
  );
  await cluster.run(3000);
  const task = await cluster.wait(manager.tasks.get(id));
  expect(hasTaskEnded(task)).toBe(true);
  expect(task.error?.message).toContain('host-1 would have the only copy');
  expect([locationOf(manager.vm('web').spec.disks[0]!), files.size]).toEqual(['builtin', 0]);
  await web.writes();
  expect(cluster.boots('web')).toBe(1);
});
