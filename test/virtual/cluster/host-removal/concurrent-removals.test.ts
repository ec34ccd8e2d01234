// A removal without force never loses a last replica, even while other hosts are being removed.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

// Each of the two is refused when the other one is done before (`last-copy`).
it('two hosts that are removed at once do not take the last copies along', async () => {
  const cluster = await Cluster.started({ hosts: 5 });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * 2 ** 20 }] });
  for (const name of ['host-1', 'host-2']) cluster.machine(name).crash();
  await cluster.run(10_000);
  const remove = (asked: string, host: string) =>
    cluster
      .machine(asked)
      .manager.removeHost(host)
      .then(() => 'removed', String);
  const said = await cluster.wait(
    Promise.all([remove('host-4', 'host-1'), remove('host-5', 'host-2')]),
  );
  expect(said).not.toEqual(['removed', 'removed']);
});

it('nor do two that are removed on the two sides of a partition', async () => {
  const cluster = await Cluster.started({ hosts: 4 });
  const hosts = ['host-2', 'host-3', 'host-4'].map(hostId);
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * 2 ** 20 }], hosts });
  cluster.world.partition('both', [
    ['host-1', 'host-2'],
    ['host-3', 'host-4'],
  ]);
  await cluster.run(10_000);
  const remove = (asked: string, host: string) =>
    cluster.wait(
      cluster
        .machine(asked)
        .manager.removeHost(host)
        .then(() => 'removed', String),
    );
  const said = [await remove('host-1', 'host-3'), await remove('host-4', 'host-2')];
  cluster.world.heal('both');
  await cluster.run(30_000);
  expect(said).not.toEqual(['removed', 'removed']);
});

it('removes a dead host while a third one is reached over the storage network alone', async () => {
  const cluster = await Cluster.started({ hosts: 5 });
  cluster.world.partition('ha', [['host-4'], ['host-1', 'host-2', 'host-3', 'host-5']]);
  cluster.machine('host-5').crash();
  await cluster.run(600_000);
  const { manager } = cluster.machine('host-1');
  const said = await cluster.wait(manager.removeHost('host-5').then(() => 'removed', String));
  expect(said).toBe('removed');
});
