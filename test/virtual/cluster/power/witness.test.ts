// A witness votes, and runs no VMs.

import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';

it('a witness refuses a start, and leaves the lock alone', async () => {
  const cluster = await Cluster.started({ hosts: 3, witnesses: ['host-3'] });
  await cluster.makeWeb({ disks: [{ sizeBytes: 2 ** 20 }] });
  const { manager } = cluster.machine('host-1');
  const { epoch } = manager.vm('web');
  const start = manager.startVm('web', { on: cluster.machine('host-3').name });
  await expect(cluster.wait(start)).rejects.toMatchObject({
    code: 'no-capacity',
    message: 'VM web: host-3 is a witness and runs no VMs',
  });
  expect(manager.vm('web')).toMatchObject({ power: 'off', epoch });
});
