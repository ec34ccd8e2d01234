// A host that is cut off together with another voter may keep running its VM there. This side's view of the VM's disks
// is stale then, and does not prove that the host can be removed.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

it('does not remove a host that may have the only copy since it was cut off', async () => {
  const cluster = await Cluster.started({ hosts: 5 });
  const hosts = ['host-4', 'host-1', 'host-5'].map(hostId);
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * 2 ** 20 }], hosts });
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.startVm('web', { on: hostId('host-4') }));
  await cluster.run(5000);
  cluster.world.partition('both', [
    ['host-1', 'host-2', 'host-3'],
    ['host-4', 'host-5'],
  ]);
  await cluster.run(20_000);
  expect(cluster.running('web')).toEqual(['host-4']);
  const removed = await cluster.wait(
    manager.removeHost('host-4').then(
      () => 'removed',
      (error: unknown) => String(error),
    ),
  );
  cluster.world.heal('both');
  await cluster.run(60_000);
  expect([removed, cluster.running('web')]).toEqual([
    expect.stringContaining('web/disk0'),
    ['host-4'],
  ]);
});
