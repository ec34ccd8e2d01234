// `host maintenance` and `host ok-to-stop`.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { MiB, QuietCluster } from './fixture.ts';

const on = { on: true };
const off = { on: false };

it('empties the host, outlives its reboot, and brings back the VMs that no user has moved', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await cluster.runVm('web', 1);
  await cluster.runVm('moved', 1, { affinity: { hosts: ['host-2'] } });
  await cluster.runVm('tied', 1, { affinity: { hosts: ['host-1'], required: true } });
  await cluster.wait(cluster.at(2).maintenance.set('host-1', on));
  await cluster.until(() => cluster.vmsOf('vm.cannotLeave').length > 0, 15_000);
  expect(await cluster.wait(cluster.at(3).maintenance.status('host-1'))).toMatchObject({
    confirmed: true,
    vms: [{ name: 'tied', state: 'blocked', problem: expect.stringContaining('affinity') }],
    away: ['moved', 'web'],
  });
  await cluster.wait(cluster.at(2).migrations.start('moved', { to: hostId('host-3') }));
  await cluster.untilOn('moved', 'host-3');

  cluster.machine('host-1').crash();
  await cluster.run(5000);
  await cluster.machine('host-1').boot();
  await cluster.run(5000);
  expect(cluster.running('tied')).toEqual([]);
  expect(
    cluster
      .at(2)
      .status()
      .warnings.map(({ code }) => code),
  ).toContain('host-maintenance');
  const start = cluster.at(2).startVm('tied', { on: hostId('host-1') });
  await expect(cluster.wait(start)).rejects.toThrow('host-1 is in maintenance');

  await cluster.wait(cluster.at(3).maintenance.set('host-1', off));
  await cluster.untilOn('web', 'host-1');
  await cluster.untilOn('tied', 'host-1');
  await cluster.run(2000);
  expect(cluster.running('moved')).toEqual(['host-3']);
  expect(cluster.at(2).metadata('ha', 'origin').values).toEqual([]);
  expect(cluster.vmsOf('vm.started')).toEqual(['web', 'moved', 'tied', 'tied']);
});

it('moves a group out and back while HA is disarmed, though the master dies meanwhile', async () => {
  const cluster = await QuietCluster.started({ hosts: 4 });
  const hosts = ['host-2', 'host-3', 'host-4'].map(hostId);
  for (const name of ['web', 'cache']) await cluster.runVm(name, 2, { hosts, together: 'shop' });
  await cluster.wait(cluster.at(3).ha.disarm({}));
  await cluster.wait(cluster.at(3).maintenance.set('host-2', on));
  await cluster.until(() => cluster.vmsOf('vm.migrating').length > 0, 5000, 1);
  cluster.machine(cluster.at(3).status().master ?? '').crash();
  await cluster.until(() => cluster.at(3).hosts()[1]?.vms === 0, 30_000);
  expect(cluster.running('web')).toHaveLength(1);
  expect(cluster.running('cache')).toEqual(cluster.running('web'));
  await cluster.wait(cluster.at(3).maintenance.set('host-2', off));
  for (const name of ['web', 'cache']) await cluster.untilOn(name, 'host-2', 30_000);
  expect(cluster.vmsOf('vm.started')).toEqual(['web', 'cache']);
});

it('says no for every other host until a rebooted one is in sync again', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await cluster.runVm('web', 2);
  const verdict = (...hosts: string[]) => cluster.wait(cluster.at(3).maintenance.okToStop(hosts));
  expect(await verdict('host-2')).toMatchObject({ ok: true, vms: ['web'] });
  expect(await verdict('host-1', 'host-2')).toMatchObject({ ok: false });

  cluster.machine('host-1').crash();
  await cluster.run(6000);
  expect((await verdict('host-2')).blockers.map(({ text }) => text)).toEqual([
    'web would lose the majority of its voters: host-1 is down',
    'web/disk0 would lose its last in-sync replica: host-1 is down',
  ]);
  await cluster.machine('host-1').boot();
  await cluster.until(() => cluster.at(3).hosts()[0]?.storage === 'reachable', 5000, 1);
  expect((await verdict('host-3')).blockers).toMatchObject([{ isResyncing: true }]);
  await cluster.until(() => cluster.at(3).objects({ problems: true }).length === 0, 15_000);
  expect(await verdict('host-2')).toMatchObject({ ok: true });
});

it('lets at most one of two simultaneous requests pass, unless forced', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  await cluster.runVm('web', 3);
  const both = [1, 2].map((n) => cluster.at(n).maintenance.set(`host-${n}`, on));
  const outcomes = await cluster.wait(Promise.allSettled(both));
  const passed = outcomes.filter(({ status }) => status === 'fulfilled');
  const inMaintenance = () =>
    cluster
      .at(3)
      .hosts()
      .filter(({ maintenance }) => maintenance);
  expect(passed.length).toBeLessThan(2);
  expect(inMaintenance()).toHaveLength(passed.length);

  const { maintenance } = cluster.at(3);
  await cluster.wait(maintenance.set('host-2', off));
  await cluster.wait(maintenance.set('host-1', on));
  await expect(cluster.wait(maintenance.set('host-2', on))).rejects.toThrow(
    'web/disk0 would lose its last in-sync replica: host-1 is in maintenance',
  );
  await cluster.wait(maintenance.set('host-2', { on: true, force: true }));
  expect(inMaintenance()).toHaveLength(2);
});

it('evacuates the only replica of a disk, and refuses that where no host could take it', async () => {
  const cluster = await QuietCluster.started({ hosts: 3 });
  const { maintenance } = cluster.at(2);
  const evacuate = () => cluster.wait(maintenance.set('host-1', { on: true, evacuateData: true }));
  const hosts = [hostId('host-1')];
  await cluster.runVm('solo', 2, { policy: 'single', hosts, disks: [{ sizeBytes: MiB }] });
  await cluster.runVm('web', 2);
  await expect(cluster.wait(maintenance.set('host-1', on))).rejects.toThrow(
    'solo/disk0 would lose',
  );
  await expect(evacuate()).rejects.toThrow('web/disk0 needs 3 other hosts, and 2 are available');
  await cluster.wait(cluster.at(2).stopVm('web', { force: true }));
  await cluster.run(500);
  await cluster.wait(cluster.at(2).removeVm('web'));
  await evacuate();
  const isThere = ({ voters }: { voters: readonly string[] }) => voters.includes('host-1');
  await cluster.until(() => !cluster.at(2).objects({}).some(isThere), 30_000);
  await cluster.run(3000);
  expect(await cluster.wait(maintenance.status('host-1'))).toMatchObject({ replicas: 0, votes: 0 });
  expect(await cluster.wait(maintenance.okToStop(['host-1']))).toMatchObject({ ok: true });
});
