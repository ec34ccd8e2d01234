// A start that hangs on a host which has lost the lock since must not be taken for the VM.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

const others = ['host-1', 'host-2', 'host-3', 'host-4'];

it('a start that hangs where the lock was lost does not hide that the VM is gone', async () => {
  const cluster = await Cluster.started({ hosts: 5 });
  await cluster.makeWeb(
    { disks: [{ sizeBytes: 4 * MiB }], affinity: { hosts: ['host-1', 'host-5'].map(hostId) } },
    'host-4',
  );
  const { manager } = cluster.machine('host-4');
  await cluster.wait(manager.startVm('web', { on: hostId('host-1') }));
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  cluster.machine('host-5').virtual.comesUpMs = Number.POSITIVE_INFINITY; // QEMU waits uninterruptibly
  cluster.machine('host-1').crash();
  await cluster.until(() => cluster.points.some((p) => p.at === 'lock.taken' && p.byHa), 30_000);
  await cluster.run(1000);
  cluster.world.partition('both', [['host-5'], others]);
  await cluster.until(() => cluster.running('web').some((h) => h !== 'host-5'), 30_000);
  await cluster.run(10_000);
  cluster.world.heal('both');
  await cluster.machine('host-1').boot();
  await cluster.run(10_000);
  const [host = ''] = cluster.running('web');
  cluster.machine(host).crash();
  await settlesWithin(cluster, 120_000, () => {
    expect(cluster.running('web')).toHaveLength(1);
  });
});
