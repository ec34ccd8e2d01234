// The longer lease for a planned restart: who gets it, and what must wait for its end. The scenarios `planned-restart*`
// have the restart itself.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

const disks = [{ sizeBytes: 2 ** 20 }];

async function withWeb(hosts: number): Promise<Cluster> {
  const cluster = await Cluster.started({ hosts, writeIntervalMs: 2000 });
  await cluster.runWeb({ disks });
  return cluster;
}

const prepare = (cluster: Cluster, forMs: number, host = 'host-1') =>
  cluster.wait(cluster.machine(host).manager.prepareRestart(forMs));

it('reports no failure while the daemon is away, and says what the VM waits for', async () => {
  const cluster = await withWeb(3);
  expect(await prepare(cluster, 15_000)).toMatchObject({
    leaseMs: 20_000,
    vms: [{ name: 'web', problem: null }],
  });
  cluster.machine('host-1').killDaemon();
  await cluster.run(12_000);
  const { manager } = cluster.machine('host-2');
  expect(manager.status().waiting).toMatchObject([
    { reason: 'lock', text: 'the lease of host-1 was extended for a restart of its daemon' },
  ]);
  await cluster.machine('host-1').boot();
  await cluster.run(10_000);
  expect([cluster.running('web'), cluster.boots('web')]).toEqual([['host-1'], 1]);
  const types = cluster.machines.flatMap((one) => one.manager.events().map(({ type }) => type));
  expect(types.filter((type) => /^failover|^vm.paused/.test(type))).toEqual([]);
});

it('names a VM whose voters cannot save the longer lease, and keeps renewing its usual one', async () => {
  const cluster = await withWeb(3);
  for (const name of ['host-2', 'host-3']) cluster.machine(name).disk.slowerByMs = 8000;
  expect((await prepare(cluster, 30_000)).vms).toMatchObject([
    { name: 'web', problem: 'a majority of its voters did not grant the lease in time' },
  ]);
  expect(cluster.points.filter(({ at }) => at === 'lease.lapsed')).toEqual([]);
  cluster.machine('host-1').killDaemon();
  await cluster.run(3100);
  expect(cluster.machine('host-1').guest('web').state).toBe('paused');
});

it('delays no failover of a host without VMs, nor the pause of a guest whose daemon is cut off', async () => {
  const cluster = await withWeb(3);
  expect((await prepare(cluster, 30_000, 'host-2')).vms).toEqual([]);
  await prepare(cluster, 30_000);
  cluster.world.isolate('storage', 'host-1');
  await cluster.run(3100);
  expect(cluster.machine('host-1').guest('web').state).toBe('paused');
  expect((await prepare(cluster, 30_000)).vms).toMatchObject([
    { problem: 'it has no valid lease' },
  ]);
});

it.each(['the same', 'the next'])(
  '%s daemon leaves the lock to voters that have not promised only when the longer lease is over',
  async (which) => {
    const cluster = await withWeb(5);
    const absent = ['host-3', 'host-4', 'host-5'].map((name) => cluster.machine(name));
    for (const machine of absent) machine.killDaemon();
    expect((await prepare(cluster, 40_000)).vms).toMatchObject([{ problem: null }]);
    const endMs = cluster.now() + 39_000;
    for (const machine of absent) await machine.boot();
    const holder = cluster.machine('host-1');
    if (which === 'the next') {
      holder.killDaemon();
      await holder.boot();
    }
    await cluster.run(3000);
    // The three hosts that were absent are a majority of five voters.
    const policy = { failuresToTolerate: 2, stripes: 1 };
    await cluster.wait(holder.manager.setDiskPolicy('web', 'disk0', policy));
    const hasJointVoters = () =>
      cluster.points.some(
        (point) =>
          point.at === 'register.committed' &&
          point.record.kind === 'namespace' &&
          point.record.nextVoters?.length === 5,
      );
    await cluster.until(hasJointVoters, 20_000);
    await cluster.run(5000);
    holder.killDaemon();
    await cluster.run(endMs - cluster.now());
    expect(cluster.running('web')).toEqual(['host-1']);
    await cluster.until(() => cluster.boots('web') === 2, 30_000);
  },
);

it('keeps the name of a removed host from a new machine while its guests may run', async () => {
  const cluster = await withWeb(3);
  await prepare(cluster, 30_000);
  cluster.machine('host-1').killDaemon();
  await cluster.run(4000);
  const issuer = cluster.machine('host-2');
  await cluster.wait(issuer.manager.removeHost('host-1', { force: true }));
  await cluster.run(5000);
  await expect(cluster.wait(issuer.host!.agreeOnReuse(hostId('host-1')))).rejects.toThrow(
    'Guests of the former host-1 may still hold leases',
  );
  expect(cluster.running('web')).toEqual(['host-1']);
});
