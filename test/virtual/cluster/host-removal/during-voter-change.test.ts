// During a change of its voters, an object needs a majority of both the old and the new group.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { isLongRun } from '../../../support/effort.ts';

const onPath = { disks: [{ path: '/mnt/nfs/web.img' }] };
const onObjects = {
  disks: [{ sizeBytes: 4 * MiB }],
  hosts: ['host-2', 'host-3', 'host-1'].map(hostId),
};

it.each([
  ['its path disk', 'removed', onPath],
  ['a disk with copies on host-2 and host-3', 'removed', onObjects],
  ['its path disk', 'given a new disk', onPath],
])(
  'names what is lost with a host whose vote an unfinished change of voters needs: %s, host-2 was %s',
  async (_, what, request) => {
    const cluster = await Cluster.started({ hosts: 5 });
    await cluster.makeWeb(request);
    const { manager } = cluster.machine('host-4');
    const isRemoved = what === 'removed';
    if (isRemoved) cluster.machine('host-2').crash();
    await cluster.run(10_000);
    let isBetween = false;
    cluster.world.observe({
      reached: (_, point) => {
        if (point.at !== 'register.committed') return;
        const { record } = point;
        if (record.kind !== 'tombstone' && record.nextVoters !== undefined) isBetween = true;
      },
    });
    if (isRemoved) await cluster.wait(manager.removeHost('host-2'));
    else cluster.machine('host-2').virtual.replaceDisk();
    await cluster.until(() => isBetween, 600_000);
    cluster.machine('host-1').crash();
    await cluster.run(20_000);
    const said = await cluster.wait(manager.removeHost('host-1').then(() => 'removed', String));
    await cluster.run(isLongRun ? 600_000 : 20_000);
    const start = await cluster.wait(manager.startVm('web', {}).then(() => 'started', String));
    expect([said, start]).toEqual([expect.stringContaining('Without host-1'), expect.anything()]);
  },
);
