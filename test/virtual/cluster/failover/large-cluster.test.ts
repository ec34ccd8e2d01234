// Failure detection among 16 hosts.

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

test.each([['the master and six others', names(5, 1, 10, 7, 6, 9, 8)]])(
  'every host notices the death of %s in time, and suspects no other',
  async (_, dead) => {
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
  },
);

test('both sides of a split notice it in time, and share a master after it', async () => {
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
  expect(mastersOf(cluster).size).toBe(1);
});

test('a one-way cut between two hosts that share no VM is noticed in time', async () => {
  const cluster = await settled();
  cluster.world.block('both', 'host-12', 'host-6');
  await cluster.run(timings.suspectAfterMs + slackMs);
  expectToMiss([cluster.machine('host-6')], ['host-12']);
  expectToMiss([cluster.machine('host-13')], []);
});
