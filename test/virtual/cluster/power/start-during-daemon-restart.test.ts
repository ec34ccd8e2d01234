// A VM starts while the daemon of a host with one of its replicas restarts.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

it('a disk keeps the copy whose daemon is being restarted while its VM is started', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  await cluster.makeWeb({ disks: [{ sizeBytes: 2 ** 22 }] });
  const { manager } = cluster.machine('host-1');
  const other = manager.object('web/disk0').components.find(({ host }) => host !== 'host-1');
  const { virtual } = cluster.machine(other?.host as string);
  virtual.killDaemon();
  const start = manager.startVm('web', { on: hostId('host-1') });
  await cluster.run(500);
  virtual.startDaemon();
  await cluster.wait(start);
  expect(manager.object('web/disk0').inSync).toHaveLength(2);
});
