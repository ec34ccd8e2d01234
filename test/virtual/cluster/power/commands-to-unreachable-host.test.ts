// Commands for VMs whose host is partitioned or stalled: users can rely on the result.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';
import { firstOf, isLongRun } from '../../../support/effort.ts';

const disks = [{ sizeBytes: 4 * 2 ** 20 }];

it('a VM that is not protected can be removed when it was switched off on a host without its storage network', async () => {
  const cluster = await Cluster.started({ hosts: 5 });
  await cluster.makeWeb({ disks, protected: false });
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.startVm('web', { on: hostId('host-5') }));
  await cluster.run(3000);
  cluster.world.partition('storage', [['host-5'], ['host-1', 'host-2', 'host-3', 'host-4']]);
  await cluster.run(500);
  expect((await cluster.wait(manager.stopVm('web', { force: true }))).power).toBe('off');
  await cluster.run(isLongRun ? 600_000 : 30_000);
  const said = await cluster.wait(manager.removeVm('web').then(() => 'removed', String));
  expect(said).toBe('removed');
});

// The order waits in the socket of a daemon that stands still; who gave it was told that the host does not answer.
it.each(firstOf(1, [500, 300, 1000]))(
  'a start that reached a frozen host is not carried out after a later stop (looks at paths take %i ms)',
  async (ms) => {
    const cluster = await Cluster.started({ hosts: 4 });
    await cluster.makeWeb({ disks: [{ path: '/mnt/nfs/web.img' }] });
    const { manager } = cluster.machine('host-1');
    const four = cluster.machine('host-4').virtual;
    four.pathLookMs = ms;
    four.freezeDaemon();
    await cluster.run(600);
    const start = manager.startVm('web', { on: hostId('host-4') });
    await expect(cluster.wait(start)).rejects.toThrow('host-4 cannot be reached');
    await cluster.wait(manager.startVm('web', { on: hostId('host-2') }));
    await cluster.run(10_000);
    expect((await cluster.wait(manager.stopVm('web', { force: true }))).power).toBe('off');
    await cluster.run(20_000);
    expect(cluster.running('web')).toEqual([]);
    four.thawDaemon();
    await cluster.run(60_000);
    expect(cluster.running('web')).toEqual([]);
  },
);

it.each(firstOf(2, [0, 1800, 200, 1000, 5000]))(
  'who is told that a VM is off may rely on it, where its host is heard on the storage network only (%i ms after)',
  async (ms) => {
    const cluster = await Cluster.started({ hosts: 5 });
    await cluster.makeWeb({ disks: [{ sizeBytes: 4 * 2 ** 20 }], protected: false });
    const { manager } = cluster.machine('host-1');
    await cluster.wait(manager.startVm('web', { on: hostId('host-5') }));
    await cluster.run(3000);
    cluster.world.partition('ha', [
      ['host-4', 'host-5'],
      ['host-1', 'host-2', 'host-3'],
    ]);
    await cluster.run(ms);
    const said = await cluster.wait(
      manager.stopVm('web', { force: true }).then(({ power }) => power, String),
    );
    await cluster.run(10_000);
    if (said === 'off') expect(cluster.running('web')).toEqual([]);
  },
);
