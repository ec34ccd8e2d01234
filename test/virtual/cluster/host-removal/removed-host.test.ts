// A host that was removed while it was offline learns so when it starts again, and runs nothing: its VMs may have been
// created again, from the same file on shared storage.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

const disks = [{ path: '/mnt/nfs/web.img' }];
const web = { name: 'web', memoryBytes: 96 * 2 ** 20, disks };

// The host with the smaller name calls the other one.
it.each([
  ['host-1', 'host-2', 'off'],
  ['host-2', 'host-1', 'off'],
  ['host-1', 'host-2', 'cut off'],
  ['host-2', 'host-1', 'cut off'],
])('%s was removed by %s while it was %s', async (gone, stays, how) => {
  const cluster = await Cluster.started({ hosts: 2 });
  const { manager } = cluster.machine(stays);
  await cluster.wait(manager.createVm({ ...web, hosts: [hostId(gone)] }));
  await cluster.wait(manager.startVm('web', { on: hostId(gone) }));
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  if (how === 'off') cluster.machine(gone).crash();
  else cluster.world.partition('both', [[gone], [stays]]);
  await cluster.run(10_000);
  await cluster.wait(manager.removeHost(gone, { force: true }));
  await cluster.wait(manager.discardVm('web', { purge: true, confirmOff: [gone] }));
  await cluster.wait(manager.createVm({ ...web, hosts: [hostId(stays)] }));
  await cluster.wait(manager.startVm('web', {}));
  const boots = cluster.boots('web');
  if (how === 'off') void cluster.machine(gone).boot();
  else cluster.world.heal('both');
  await cluster.run(60_000);
  expect(cluster.running('web')).toEqual([stays]);
  expect(cluster.boots('web')).toBe(boots);
  const own = cluster
    .machine(gone)
    .manager.hosts()
    .find(({ name }) => name === gone);
  expect(own).toMatchObject({ vms: 0, problem: 'it was removed from the cluster' });
});

it('a start that is under way when it hears so comes to nothing', async () => {
  const [gone, stays] = ['host-1', 'host-2'];
  const cluster = await Cluster.started({ hosts: 2 });
  const { manager } = cluster.machine(stays);
  await cluster.wait(manager.createVm({ ...web, hosts: [hostId(gone)] }));
  await cluster.wait(manager.startVm('web', { on: hostId(gone) }));
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  cluster.machine(gone).crash();
  await cluster.run(10_000);
  await cluster.wait(manager.removeHost(gone, { force: true }));
  // Its switch comes up after it.
  cluster.world.partition('both', [[gone], [stays]]);
  const { virtual } = cluster.machine(gone);
  virtual.pathLookMs = 2500;
  virtual.comesUpMs = 3000;
  await cluster.machine(gone).boot();
  const own = () =>
    cluster
      .machine(gone)
      .manager.hosts()
      .find(({ name }) => name === gone);
  await cluster.until(() => (own()?.vms ?? 0) > 0, 60_000);
  const started = () => cluster.points.filter(({ at }) => at === 'guest.started').length;
  const before = cluster.boots('web') + started();
  cluster.world.heal('both');
  await cluster.run(20_000);
  expect(cluster.running('web')).toEqual([]);
  expect(cluster.boots('web') + started()).toBe(before);
});
