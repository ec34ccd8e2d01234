// A host that is alone on the HA network, and goes on; then it loses the voters of its VM, while the storage network
// still connects it with others. Its guest stands at the end of its lease, and all others could run the VM.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';

it.each(
  ['host-1', 'host-4'].flatMap((friend) =>
    firstOf(2, [7, 12, 6, 8, 9, 10, 15]).map((s) => [friend, s] as const),
  ),
)('its VM is restarted when its lease is over (still with %s, after %i s)', async (friend, s) => {
  const cluster = await Cluster.started({ hosts: 5 });
  const { manager } = cluster.machine('host-1');
  const hosts = ['host-2', 'host-3', 'host-4'].map(hostId);
  const disks = [{ sizeBytes: 4 * MiB }];
  await cluster.wait(manager.createVm({ name: 'web', memoryBytes: 96 * MiB, disks, hosts }));
  await cluster.run(1000);
  await cluster.wait(manager.startVm('web', { on: hostId('host-5') }));
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  const others = ['host-1', 'host-2', 'host-3', 'host-4'];
  cluster.world.partition('ha', [['host-5'], others]);
  await cluster.run(s * 1000);
  expect(cluster.running('web')).toEqual(['host-5']);
  const rest = others.filter((name) => name !== friend);
  cluster.world.partition('storage', [['host-5', friend], rest]);
  await cluster.until(() => cluster.running('web').some((host) => host !== 'host-5'), 7000);
});
