// The memory of a guest that a daemon adopts without knowing its definition.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

const names = (...numbers: number[]) => numbers.map((number) => hostId(`host-${number}`));

it('is counted while the voters of its VM are out of reach', async () => {
  const cluster = await Cluster.started({ hosts: 5 });
  const owner = cluster.machine('host-4');
  const large = { memoryBytes: 0.75 * owner.virtual.memoryBytes, disks: [{ sizeBytes: MiB }] };
  await cluster.makeWeb({ ...large, hosts: names(1, 2, 3) });
  await cluster.makeWeb({ ...large, name: 'db', hosts: names(4, 5, 3) });
  await owner.startVm('web');
  cluster.world.partition('both', [names(1, 2, 3), names(4, 5)]);
  const cutOff = [owner, cluster.machine('host-5')];
  for (const machine of cutOff) machine.killDaemon();
  for (const machine of cutOff) await machine.boot();
  await cluster.run(6000);
  expect(owner.manager.vms().map(({ name }) => name)).toEqual(['db']);
  await expect(owner.startVm('db')).rejects.toMatchObject({ code: 'no-capacity' });
});
