// Votes retreat from absent hosts where that gains, and return.

import { expect, it } from 'vitest';
import { homeVoters } from '../../../../src/model/record.ts';
import { Cluster, type Machine } from '../../../support/cluster.ts';
import {
  disks,
  expectWriting,
  home,
  loneNode,
  recordsOf,
  retreatsOf,
  started,
  twoNodes,
  untilVoters,
  votersOf,
} from './support.ts';

const substituted = 'host-1 host-3 host-4';

async function fourHosts(more = {}): Promise<[Cluster, Machine, Machine, Machine, Machine]> {
  const cluster = await started({ hosts: 4, timings: more });
  await cluster.runWeb({ disks });
  return [cluster, ...(cluster.machines as [Machine, Machine, Machine, Machine])];
}

it('lets the last node survive the witness, and says so', async () => {
  const { cluster, own, witness } = await loneNode();
  witness.crash();
  await expectWriting(cluster);
  expect(cluster.boots('web')).toBe(1);
  expect(retreatsOf(cluster)).toEqual([
    'The votes of web retreat from host-1, host-2, host-3 to host-1',
  ]);
  const [namespace] = own.manager.vm('web').objects;
  expect(namespace).toMatchObject({ voters: ['host-1'], homeVoters: home.split(' ') });
  expect(namespace?.problems).toEqual([
    'Its votes have retreated to 1 host, and its policy needs 3',
  ]);
});

it('returns the votes before the replica is in sync, which is not rebuilt', async () => {
  // The resync would be over long before the next round.
  const { cluster, own, other } = await loneNode({
    timings: { retreatDelayMs: 8000, repairIntervalMs: 4000, resyncRetryMs: 100 },
  });
  const disk = () => cluster.ledger.disks()[0];
  const layout = disk()?.blueprint;
  await other.boot();
  await cluster.until(() => disk()?.inSync.length === 2, 20_000, 5);
  expect(votersOf(cluster)).toEqual([home]);
  expect(disk()?.blueprint).toEqual(layout);
  expect(recordsOf(cluster).map(({ retreat }) => retreat)).toEqual([undefined, undefined]);
  own.crash();
  await expectWriting(cluster);
  expect(cluster.running('web')).toEqual([other.name]);
});

it('leaves the votes of a stopped VM where the other node can use them', async () => {
  const { cluster, own, other } = await twoNodes();
  await cluster.wait(own.manager.stopVm('web', { force: true }));
  other.crash();
  await cluster.run(8000);
  expect(votersOf(cluster)).toEqual([home]);
  own.crash();
  await other.boot();
  await cluster.run(8000);
  await other.startVm('web');
  await expectWriting(cluster);
});

it('leaves the votes on three full hosts', async () => {
  const cluster = await started({ hosts: 3 });
  await cluster.runWeb({ disks });
  cluster.machine('host-2').crash();
  await cluster.run(10_000);
  expect(votersOf(cluster)).toEqual([home]);
});

it('takes a disk along that is added during the retreat', async () => {
  const { cluster, own, other, witness } = await loneNode();
  await cluster.wait(own.manager.snapshots.create('web', { name: 'during' }, null));
  await cluster.run(3000);
  expect(recordsOf(cluster).length).toBeGreaterThan(2);
  await untilVoters(cluster, 'host-1');
  witness.crash();
  await expectWriting(cluster);
  await witness.boot();
  await other.boot();
  await untilVoters(cluster, home, 40_000);
});

it('takes a new disk along whose own voters are all present', async () => {
  const { cluster, own, other, witness } = await loneNode();
  // A host that is being evacuated gets no vote on a new disk.
  await cluster.wait(
    own.manager.maintenance.set(other.name, { on: true, evacuateData: true, force: true }),
  );
  await cluster.wait(own.manager.snapshots.create('web', { name: 'during' }, null));
  await cluster.run(3000);
  await untilVoters(cluster, 'host-1');
  expect(recordsOf(cluster).map((it) => homeVoters(it).length)).toContain(2);
  witness.crash();
  await expectWriting(cluster);
});

it('keeps each VM whole on one side when the link between two nodes fails', async () => {
  const { cluster, own, other } = await twoNodes();
  await cluster.makeWeb({ name: 'db', disks: [...disks, ...disks] });
  await cluster.makeWeb({ name: 'off', disks: [...disks, ...disks] });
  await other.startVm('db');
  await cluster.run(2000);
  const from = cluster.points.length;
  cluster.world.block('both', own.name, other.name);
  cluster.world.block('both', other.name, own.name);
  await cluster.run(15_000);
  expect(['web', 'db', 'off'].map((vm) => votersOf(cluster, vm))).toEqual([
    ['host-1'],
    ['host-2'],
    [home],
  ]);
  const ids = recordsOf(cluster, 'db').map(({ id }) => id);
  const moved = cluster.points
    .slice(from)
    .flatMap((point) => (point.at === 'voters.joint' ? point.object : []));
  expect(moved.filter((id) => ids.includes(id))).toEqual(ids);
  cluster.world.heal('both');
  await untilVoters(cluster, home);
});

it('moves a vote at once for maintenance, and back at its end', async () => {
  const [cluster, first, second, third] = await fourHosts({ retreatDelayMs: 30_000 });
  await cluster.wait(first.manager.maintenance.set(second.name, { on: true }));
  await untilVoters(cluster, substituted, 3000);
  second.crash();
  third.crash();
  await expectWriting(cluster);
  await second.boot();
  await third.boot();
  await cluster.wait(first.manager.maintenance.set(second.name, { on: false }));
  await untilVoters(cluster, home);
});

it('keeps five voters until two hosts in maintenance have stopped', async () => {
  const cluster = await started({ hosts: 5 });
  const policy = { failuresToTolerate: 2, stripes: 1 };
  const hosts = cluster.machines.map(({ name }) => name);
  await cluster.runWeb({ disks: [{ ...disks[0], policy }], hosts });
  const leaving = cluster.machines.slice(3);
  for (const { name, manager } of leaving)
    await cluster.wait(manager.maintenance.set(name, { on: true }));
  await cluster.run(4000);
  expect(votersOf(cluster)).toEqual([`${home} host-4 host-5`]);
  for (const machine of leaving) machine.crash();
  await untilVoters(cluster, home);
});

it('ends the shutdown of a host only when its votes have moved', async () => {
  const [cluster, , , third] = await fourHosts({ retreatDelayMs: 30_000, repairIntervalMs: 5000 });
  await cluster.wait(third.manager.shutdown.host({}));
  expect(votersOf(cluster)).toEqual(['host-1 host-2 host-4']);
});

it('replaces a voter whose host comes back with another store during the retreat', async () => {
  const [cluster, first, second, third, fourth] = await fourHosts();
  second.crash();
  await untilVoters(cluster, substituted);
  third.crash();
  third.virtual.replaceDisk();
  await third.boot();
  await cluster.run(10_000);
  expect(votersOf(cluster)).toEqual([substituted]);
  fourth.crash();
  await expectWriting(cluster);
  expect(first.isRunning('web')).toBe(true);
});

it('retreats only a few times from a flapping host', async () => {
  const [cluster, , , third] = await fourHosts({ retreatDelayMs: 1000 });
  for (let flap = 0; flap < 9; flap += 1) {
    third.killDaemon();
    await cluster.run(3000);
    await third.boot();
    await cluster.run(2000);
  }
  expect(retreatsOf(cluster)).toHaveLength(6);
  expect(votersOf(cluster)).toEqual([home]);
});

it('is not undone by repair, which replaces the home voter after its delay', async () => {
  const { cluster } = await loneNode();
  const changes = () => cluster.points.filter(({ at }) => at === 'voters.joint').length;
  await cluster.run(3000);
  expect(cluster.log.join('\n')).not.toContain('cannot repair');
  expect(changes()).toBe(2);

  const [large, , second] = await fourHosts({ repairDelayMs: 10_000 });
  second.crash();
  await untilVoters(large, substituted);
  const isReplaced = () => recordsOf(large).every(({ retreat }) => retreat === undefined);
  await large.until(isReplaced, 30_000).catch(() => undefined);
  expect(isReplaced()).toBe(true);
  await second.boot();
  await large.run(5000);
  expect(votersOf(large)).toEqual([substituted]);
});

it('returns the votes when it is turned off', async () => {
  const { cluster, own } = await loneNode();
  await cluster.wait(own.manager.ha.setVoteRetreat(false));
  await untilVoters(cluster, home, 3000);
});

it.each(['voters.joint', 'voters.changed'])('goes on after a crash at %s', async (at) => {
  const [cluster, first, , third] = await fourHosts();
  const crashOnce = async () => {
    const from = cluster.points.length;
    await cluster.until(() => cluster.points.slice(from).some((it) => it.at === at), 20_000, 1);
    first.crash();
    await cluster.run(500);
    await first.boot();
  };
  third.crash();
  await crashOnce();
  await untilVoters(cluster, 'host-1 host-2 host-4');
  await cluster.until(() => cluster.running('web').length === 1, 20_000);
  await third.boot();
  await crashOnce();
  await untilVoters(cluster, home);
  await expectWriting(cluster);
});
