// Failure detection in a cluster that is too large for a full mesh of heartbeats. The master, host-1, and
// host-7 observe the HA network, and host-9 and host-8 the storage network.

import { expect, test } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { timings } from '../../../../src/model/limits.ts';
import { Cluster, type Machine, MiB } from '../../../support/cluster.ts';

const size = 16;
const slackMs = 20;
const names = (...numbers: number[]) => numbers.map((number) => hostId(`host-${number}`));

/** The daemons start at different times, so that their heartbeats are out of phase. */
async function settled(hosts = size): Promise<Cluster> {
  const cluster = new Cluster({ hosts, writeIntervalMs: 2000 });
  for (const machine of cluster.machines) {
    machine.virtual.powerOn();
    await cluster.run(37);
  }
  await cluster.run(7000);
  for (const { events } of cluster.machines) events.length = 0;
  return cluster;
}

const suspectedBy = ({ events }: Machine) =>
  events.flatMap(({ text }) => text.match(/^(\S+) has sent no heartbeat/)?.[1] ?? []).sort();

const unreachedBy = ({ manager }: Machine) =>
  manager
    .hosts()
    .flatMap(({ name, storage }) => (storage === 'reachable' ? [] : name))
    .sort();

function expectToMiss(machines: readonly Machine[], missed: readonly string[]): void {
  for (const machine of machines.filter(({ name }) => !missed.includes(name))) {
    expect([machine.name, suspectedBy(machine)]).toEqual([machine.name, missed.toSorted()]);
    expect([machine.name, unreachedBy(machine)]).toEqual([machine.name, missed.toSorted()]);
  }
}

const mastersOf = ({ machines }: Cluster) =>
  new Set(machines.flatMap(({ host }) => (host === null ? [] : [host.manager.status().master])));

async function expectQuiet(cluster: Cluster): Promise<void> {
  const { haNetwork, storageNetwork } = cluster.world;
  const before = haNetwork.delivered + storageNetwork.delivered;
  for (const { events } of cluster.machines) events.length = 0;
  const rounds = 25;
  await cluster.run(rounds * timings.heartbeatIntervalMs);
  const frames = haNetwork.delivered + storageNetwork.delivered - before;
  // For each host and network: to and from two observers and perhaps a master, and a twentieth of the rest.
  expect(frames / rounds / size / 2).toBeLessThan(5.5 + size / 20);
  expectToMiss(cluster.machines, []);
  expect(mastersOf(cluster).size).toBe(1);
}

test.each([
  ['an ordinary host', names(5)],
  ['the master and all observers', names(5, 1, 10, 7, 6, 9, 8)],
])('every host notices the death of %s in time, and suspects no other', async (_, dead) => {
  const cluster = await settled();
  await cluster.makeWeb({ disks: [{ sizeBytes: MiB }], hosts: names(5, 3, 4) });
  await cluster.machine('host-5').startVm('web');
  await cluster.run(2000);
  for (const name of dead) cluster.machine(name).crash();
  await cluster.run(timings.suspectAfterMs + slackMs);
  expectToMiss(cluster.machines, dead);
  await cluster.until(() => cluster.running('web').length === 1, 3500);
  await cluster.run(3000);
  expectToMiss(cluster.machines, dead);
  expect(mastersOf(cluster).size).toBe(1);
});

test('both sides of a split notice it in time, and are quiet again after it', async () => {
  const cluster = await settled();
  const few = names(2, 3, 4, 5, 6);
  const many = cluster.machines.map(({ name }) => name).filter((name) => !few.includes(name));
  cluster.world.partition('both', [few, many]);
  await cluster.run(timings.suspectAfterMs + slackMs);
  expectToMiss(cluster.machines, few);
  expectToMiss(cluster.machines, many);
  await cluster.run(3000);
  expect([...mastersOf(cluster)].map((master) => master && few.includes(master))).toEqual([
    false,
    true,
  ]);
  cluster.world.heal('both');
  await cluster.run(6000);
  await expectQuiet(cluster);
});

test('a host that no observer hears is suspected by nobody else', async () => {
  const cluster = await settled();
  const observers = names(1, 7, 9, 8);
  for (const observer of observers) cluster.world.block('both', 'host-5', observer);
  await cluster.run(8000);
  const involved = [...observers, 'host-5'];
  expectToMiss(
    cluster.machines.filter(({ name }) => !involved.includes(name)),
    [],
  );
  expectToMiss([cluster.machine('host-5')], observers);
});

test('a one-way cut is noticed in time on a path in use, and on another with its next heartbeat', async () => {
  const cluster = await settled();
  await cluster.makeWeb({ disks: [{ sizeBytes: MiB }], hosts: names(5, 3, 4) });
  await cluster.machine('host-5').startVm('web');
  await cluster.run(2000);
  cluster.world.block('both', 'host-3', 'host-5');
  cluster.world.block('both', 'host-12', 'host-6');
  await cluster.run(timings.suspectAfterMs + slackMs);
  expect(unreachedBy(cluster.machine('host-5'))).toEqual(['host-3']);
  await cluster.run(10_000);
  expectToMiss([cluster.machine('host-6')], ['host-12']);
  await cluster.run(3000);
  expectToMiss([cluster.machine('host-12')], ['host-6']);
  expectToMiss([cluster.machine('host-13')], []);
});

test('short stalls and switches of the timing profile raise no alarm', async () => {
  const cluster = await settled();
  const stalled = names(1, 7, 9, 8, 5).map((name) => cluster.machine(name).virtual);
  for (const machine of stalled) machine.freezeDaemon();
  await cluster.run(900);
  for (const machine of stalled) machine.thawDaemon();
  await cluster.run(3000);
  const { host } = cluster.machine('host-2');
  if (host === null) throw new Error('host-2 is down');
  for (const name of ['fast', 'default'] as const) {
    await cluster.wait(host.settings.set('timingProfile', { name }));
    await cluster.run(4000);
  }
  expectToMiss(cluster.machines, []);
  await expectQuiet(cluster);
});
