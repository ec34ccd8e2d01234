// Device pools as cluster settings: concurrent edits, hosts that are down or removed, and damaged files.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { QuietCluster } from '../maintenance/fixture.ts';

async function withPool(hosts = 3) {
  const cluster = await QuietCluster.started({ hosts });
  await cluster.wait(cluster.at(1).pools.create({ name: 'gpu', bus: 'pci' }));
  const devicesOf = (host: string) => cluster.machine(host).virtual.passthrough;
  const add = (host: string, via = 1) =>
    cluster.at(via).pools.add('gpu', { host, address: devicesOf(host).add('gpu').address });
  const states = async (via = 1) =>
    (await cluster.wait(cluster.at(via).pools.show('gpu'))).devices.map(
      ({ host, address, state }) => `${host} ${address} ${state}`,
    );
  const warnings = () =>
    cluster
      .at(1)
      .status()
      .warnings.flatMap(({ code, text }) => (code.startsWith('pool-') ? text : []));
  return { cluster, devicesOf, add, states, warnings };
}

it("loses none of the changes that several hosts make to one host's members at once", async () => {
  const { cluster, devicesOf, add, states } = await withPool();
  await cluster.wait(add('host-3'));
  const removal = cluster.at(2).pools.removeDevice('gpu', 'host-3', '01:00.0');
  await cluster.wait(Promise.all([add('host-3', 1), add('host-3', 2), add('host-3', 3), removal]));
  expect(await states(3)).toEqual([2, 3, 4].map((at) => `host-3 0000:0${at}:00.0 free`));
  await cluster.run(100);
  expect(devicesOf('host-3').free('gpu')).toHaveLength(3);

  await cluster.wait(cluster.at(1).pools.create({ name: 'other', bus: 'pci' }));
  const request = { host: 'host-3', address: '0000:01:00.0' };
  const rivals = [
    cluster.at(2).pools.add('gpu', request),
    cluster.at(3).pools.add('other', request),
  ];
  const outcomes = await cluster.wait(Promise.allSettled(rivals));
  expect(outcomes.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
});

it('removes the device of a host that is down, which learns that when it returns', async () => {
  const { cluster, devicesOf, add, states } = await withPool();
  await cluster.wait(Promise.all([add('host-1'), add('host-1')]));
  cluster.machine('host-1').crash();
  await cluster.run(5000);
  await expect(cluster.wait(add('host-1', 2))).rejects.toMatchObject({ code: 'unreachable' });
  const saved = await cluster.wait(
    cluster.at(3).pools.removeDevice('gpu', 'host-1', '0000:01:00.0'),
  );
  expect(saved.pendingOn).toEqual(['host-1']);
  expect(await states(2)).toEqual(['host-1 0000:02:00.0 unknown']);
  await cluster.machine('host-1').boot();
  await cluster.run(3000);
  expect(devicesOf('host-1').free('gpu')).toMatchObject([{ address: '0000:02:00.0' }]);
});

it('forgets the devices of a removed host', async () => {
  const { cluster, add, states } = await withPool(4);
  await cluster.wait(add('host-4'));
  cluster.machine('host-4').crash();
  await cluster.run(5000);
  await cluster.wait(cluster.at(1).removeHost(hostId('host-4'), { force: false }));
  await cluster.run(1000);
  expect(await states(2)).toEqual([]);
});

it('takes a damaged settings file for unknown members, and not for none', async () => {
  const { cluster, devicesOf, add, states, warnings } = await withPool();
  await cluster.wait(add('host-1'));
  for (const machine of cluster.machines) machine.crash();
  cluster.machine('host-1').virtual.config.settingsFile = 'damaged';
  const told: unknown[] = [];
  const driver = devicesOf('host-1');
  const port = driver.port.bind(driver);
  driver.port = (daemon) => ({ ...port(daemon), setMembers: (members) => void told.push(members) });
  await cluster.machine('host-1').boot();
  await cluster.run(1000);
  const unknown = { message: expect.stringContaining('damaged') };
  await expect(states()).rejects.toMatchObject(unknown);
  await expect(cluster.wait(add('host-1'))).rejects.toMatchObject(unknown);
  const again = cluster.at(1).pools.create({ name: 'gpu', bus: 'usb' });
  await expect(cluster.wait(again)).rejects.toMatchObject(unknown);
  expect([told, warnings()]).toEqual([[], []]);
  await cluster.machine('host-2').boot();
  await cluster.run(3000);
  expect(told).toMatchObject([[{ pool: 'gpu', address: '0000:01:00.0' }]]);
});

it('warns of a member while it is missing or replaced, and lets the new device take its place', async () => {
  const { cluster, devicesOf, add, states, warnings } = await withPool();
  await cluster.wait(add('host-2'));
  const address = '0000:01:00.0';
  const after = async (change: () => unknown) => {
    await change();
    await cluster.run(12_000);
    return warnings();
  };
  const device = `Device ${address} of host-2 in pool gpu`;
  expect(await after(() => devicesOf('host-2').setPulled(address, true))).toEqual([
    `${device} is missing: it is not plugged in`,
  ]);
  devicesOf('host-2').add('nic', { address });
  expect(await states()).toEqual([`host-2 ${address} replaced`]);
  const replace = () => cluster.wait(cluster.at(3).pools.add('gpu', { host: 'host-2', address }));
  expect(await after(replace)).toEqual([]);
  expect(await states()).toEqual([`host-2 ${address} free`]);
});
