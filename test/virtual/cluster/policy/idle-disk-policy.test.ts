// A disk that its running guest asks for nothing, one of whose devices has failed, shall have fewer copies.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';

it.each(
  firstOf(2, [
    ['host-1', 'host-1'],
    ['host-4', 'host-2'],
    ['host-4', 'host-1'],
    ['host-1', 'host-2'],
  ]),
)('keeps the copy that is there (runs on %s, the device of %s has failed)', async (on, failed) => {
  const devices = [{ name: 'nvme', class: 'fast', diskBytes: 2 ** 30 }] as const;
  const cluster = await Cluster.started({ hosts: 5, devices });
  const policy = { failuresToTolerate: 1, stripes: 1, deviceClass: 'fast' } as const;
  await cluster.makeWeb({ disks: [{ sizeBytes: 2 * MiB }], policy });
  const { manager } = cluster.machine('host-3');
  await cluster.wait(manager.startVm('web', { on: hostId(on) }));
  await cluster.run(5000);
  const { blocks } = cluster.workload;
  cluster.workload.blocks = 0; // from now on it lives, and neither reads nor writes
  await cluster.run(15_000);
  expect(manager.object('web/disk0').problems).toEqual([]);
  cluster.machine(failed).virtual.device('nvme').disk.isFailed = true;
  await cluster.run(60_000);
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', { ...policy, failuresToTolerate: 0 }));
  await cluster.run(30_000);
  cluster.workload.blocks = blocks;
  const before = cluster.writes('web');
  await cluster.until(() => cluster.writes('web') > before + 5, 120_000);
});
