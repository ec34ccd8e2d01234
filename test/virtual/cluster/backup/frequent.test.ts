// A schedule that runs every minute.

import { expect, it, vi } from 'vitest';
import { clusterWithRepository, MiB, repository } from '../tasks/support.ts';
import { minute, ScheduledCluster } from './scheduled-cluster.ts';

it('reports once, leaves few tasks, and reads a stopped VM again only after it has run', async () => {
  const cluster = await clusterWithRepository(1);
  const machine = cluster.machine('host-1');
  const write = vi.spyOn(machine.virtual.repositories!, 'write');
  machine.crash(); // a daemon takes the port's functions when it starts
  await cluster.start();
  const { manager } = machine;
  await cluster.wait(
    manager.createVm({
      name: 'web',
      memoryBytes: 128 * MiB,
      disks: [{ sizeBytes: MiB }],
      policy: 'single',
    }),
  );
  await cluster.wait(
    manager.backupSchedules.set('web', 'often', { calendar: 'minutely', repository }),
  );
  await cluster.run(2.5 * minute);
  await cluster.wait(manager.startVm('web', {}));
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(2 * minute);
  expect(write.mock.calls.map(([, { disks }]) => disks[0]?.changes !== undefined)).toEqual([
    false,
    true,
    false,
    true,
  ]);
  expect(manager.events().filter(({ type }) => type === 'backup.created')).toHaveLength(1);
  const { tasks } = await cluster.wait(manager.tasks.list());
  expect(tasks.filter(({ kind }) => kind === 'backup.create')).toHaveLength(2);
});

it('prunes every ten minutes', async () => {
  const web = await new ScheduledCluster().start('off', {
    calendar: 'minutely',
    keep: { last: 2 },
  });
  for (const at of [7, 8, 9, 10]) await web.stepTo(1, at * minute);
  expect([web.begun.length, web.prunes, web.backups.length]).toEqual([4, 2, 2]);
});
