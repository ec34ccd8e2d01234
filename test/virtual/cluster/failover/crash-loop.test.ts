import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';

it('a VM is restarted elsewhere whose daemon never gets as far as to find its guests', async () => {
  const cluster = await Cluster.started({ hosts: 4 });
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * 2 ** 20 }] });
  const { manager } = cluster.machine('host-2');
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  const machine = cluster.machine('host-1');
  machine.virtual.recoverMs = 10_000;
  machine.killDaemon();
  const writes = cluster.writes('web');
  for (let times = 0; times < 5; times += 1) {
    await cluster.run(1000);
    machine.virtual.startDaemon();
    await cluster.run(9900);
    machine.killDaemon();
  }
  expect(cluster.writes('web')).toBeGreaterThan(writes);
});
