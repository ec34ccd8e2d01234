// A VM whose host has failed, and which waits for room or for its disk, was not switched off by its user.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

it('a VM that HA is about to restart is not removed with its disks; one that was stopped since is', async () => {
  const cluster = await Cluster.started({ hosts: 4 });
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * 2 ** 20 }] });
  const { manager } = cluster.machine('host-2');
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  for (const machine of cluster.machines) machine.virtual.memoryBytes = 2 ** 20;
  cluster.machine('host-1').crash();
  await cluster.run(20_000);
  expect(manager.vm('web')).toMatchObject({ protection: { status: 'protected' } });
  expect(await cluster.wait(manager.removeVm('web').then(() => 'removed', String))).toMatch(
    'Stop it first',
  );
  await cluster.wait(manager.stopVm('web', { force: false }));
  await cluster.wait(manager.removeVm('web'));
});

it('nor is one that waits for the host with the only copy of its disk', async () => {
  const cluster = await Cluster.started({ hosts: 4 });
  await cluster.runWeb({
    disks: [{ sizeBytes: 4 * 2 ** 20, policy: 'single' }],
    objectHosts: { disk0: [hostId('host-1')] },
  });
  const { manager } = cluster.machine('host-2');
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  cluster.machine('host-1').crash();
  await cluster.run(20_000);
  expect(manager.vm('web')).toMatchObject({ accessible: false });
  expect(await cluster.wait(manager.removeVm('web').then(() => 'removed', String))).toMatch(
    'Stop it first',
  );
  cluster.machine('host-1').virtual.powerOn();
  await cluster.until(() => manager.vm('web').power === 'running', 60_000);
});
