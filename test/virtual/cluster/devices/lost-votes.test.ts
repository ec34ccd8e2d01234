// A host whose journal has lost votes notices that, votes on nothing, and relearns its votes from the other hosts.

import { expect, it } from 'vitest';
import { type VoteDamage, voteDamages, voteFiles } from '../../../../src/scenario/steps/stage.ts';
import { damageVotes } from '../../../../src/simulator/world/disk/vote-damage.ts';
import { Cluster, fastDevices, type Machine, MiB } from '../../../support/cluster.ts';
import { isLongRun } from '../../../support/effort.ts';

type Three = readonly [Machine, Machine, Machine];

async function running(failuresToTolerate: 0 | 1 = 1): Promise<[Cluster, ...Three]> {
  const cluster = await Cluster.started({ hosts: 3 });
  const policy = { failuresToTolerate, stripes: 1 };
  await cluster.runWeb({
    disks: [{ sizeBytes: MiB, policy }],
    ...(failuresToTolerate === 0 && { hosts: [cluster.machine('host-1').name], policy }),
  });
  await cluster.run(3000);
  return [cluster, ...(cluster.machines as Three)];
}

const storeOf = ({ host, name }: Machine) => host?.manager.hosts().find((one) => one.name === name);

/** Why the host does not use its store. Null: it does. Undefined: its daemon is down. */
const failureOf = (machine: Machine): string | null | undefined => storeOf(machine)?.problem;

async function untilUsed(cluster: Cluster, machine: Machine): Promise<void> {
  await cluster.until(() => failureOf(machine) === null, 30_000);
}

/** Changes the record of the VM. */
async function setNote(cluster: Cluster, by: Machine, value: number): Promise<void> {
  const change = { vm: 'web', service: 'test', key: 'note', value };
  const [outcome] = await cluster.wait(by.manager.setMetadata([change]));
  expect(outcome?.code).toBe(null);
}

it('gives no majority to an old record, and has its replica and its votes again afterwards', async () => {
  const [cluster, first, second, third] = await running();
  first.disk.takeImage();
  second.crash();
  await cluster.run(6000);
  await setNote(cluster, first, 1);
  await cluster.run(300);
  first.crash();
  third.crash();
  damageVotes(first.disk, first.disk, { file: 'journal', how: 'older' });
  await first.boot();
  await second.boot();
  await cluster.run(10_000);
  expect(failureOf(first)).toEqual(
    expect.stringMatching(/registers\/journal\.00000001 is damaged/),
  );
  expect(cluster.running('web')).toEqual([]);
  expect(cluster.log.join('\n')).toContain('cannot relearn its votes yet: it waits for host-3');

  await third.boot();
  await cluster.until(() => cluster.running('web').length === 1, 40_000);
  expect(first.disk.files.has('registers/damaged-journal')).toBe(true);
  third.crash();
  await cluster.run(6000);
  await setNote(cluster, second, 2);
});

it('is repaired after any damage to one file', async () => {
  const [cluster, first, second, third] = await running();
  const all = voteFiles.flatMap((file) => voteDamages.map((how): VoteDamage => ({ file, how })));
  // The journal's own tests have all cases but those of `age`.
  const sample = ['journal foreign', 'age deleted', 'age older', 'age foreign', 'age flipped'];
  const cases = all.filter(({ file, how }) => isLongRun || sample.includes(`${file} ${how}`));
  for (const [index, damage] of cases.entries()) {
    third.disk.takeImage();
    third.killDaemon();
    await third.boot();
    await cluster.run(2500);
    await setNote(cluster, first, index);
    await cluster.run(600);
    third.crash();
    expect(damageVotes(third.disk, second.disk, damage)).not.toBe(null);
    await third.boot();
    await cluster.run(4000);
    expect([damage, failureOf(third), storeOf(third)?.storage]).toEqual([
      damage,
      null,
      'reachable',
    ]);
  }
  expect([cluster.running('web'), cluster.boots('web')]).toEqual([['host-1'], 1]);
});

it('is refused, and relearns nothing, if more than the journal has gone back', async () => {
  const [cluster, first, , third] = await running();
  third.disk.takeImage();
  third.killDaemon();
  await third.boot();
  await cluster.run(2500);
  await setNote(cluster, first, 1);
  await cluster.run(600);
  third.crash();
  for (const file of ['journal', 'age'] as const)
    damageVotes(third.disk, third.disk, { file, how: 'older' });
  await third.boot();
  await cluster.run(4000);
  expect(failureOf(third)).toContain('rolled back');
  expect(third.disk.files.has('registers/damaged-journal')).toBe(false);
});

it('is found out by the other hosts if the end note has gone back too', async () => {
  const [cluster, first, , third] = await running();
  third.disk.takeImage();
  await setNote(cluster, first, 1);
  await cluster.run(600);
  third.virtual.restoreDisk(third.virtual);
  await cluster.until(() => failureOf(third)?.includes('older than') === true, 10_000);
  expect(failureOf(third)).toContain('according to the journal');
});

it('is found out by a host that was away, although the journal has grown past what it lost', async () => {
  const [cluster, first, second, third] = await running();
  await cluster.wait(first.manager.stopVm('web', { force: true }));
  await cluster.run(1000);
  cluster.allowViolation('linearizable-registers', 'commit-has-majority');
  third.disk.takeImage();
  second.crash();
  await setNote(cluster, first, 1);
  await cluster.run(600);
  cluster.world.isolate('both', first.name);
  third.virtual.restoreDisk(third.virtual);
  await second.boot();
  for (let round = 0; round < 2; round += 1) {
    await cluster.run(3000);
    for (let value = 2; value < 6; value += 1) await setNote(cluster, second, value);
    third.killDaemon();
    await third.boot();
  }
  expect(failureOf(third)).toBe(null);
  cluster.world.heal('both');
  await cluster.run(3000);
  expect(String(failureOf(third))).toContain('older than host-1');
});

it('stays unused if it had the only vote on an object, until it is emptied', async () => {
  const [cluster, first] = await running(0);
  cluster.allowViolation('no-lost-write', 'flushed-is-durable');
  await cluster.wait(first.manager.stopVm('web', { force: true }));
  first.killDaemon();
  damageVotes(first.disk, first.disk, { file: 'journal', how: 'cut' });
  await first.boot();
  await cluster.run(8000);
  expect(cluster.log.join('\n')).toMatch(/cannot relearn its votes yet: No quorum of the voters/);
  // After a restart of all hosts, only the component tells of the object.
  for (const machine of cluster.machines) machine.killDaemon();
  for (const machine of cluster.machines) await machine.boot();
  await cluster.run(8000);
  expect(failureOf(first)).toEqual(expect.stringContaining('is damaged'));
  first.disk.files.clear();
  await untilUsed(cluster, first);
});

it('uses a data device that has lost only its file age again, once that is an empty file', async () => {
  const cluster = await Cluster.started({ hosts: 2, devices: fastDevices });
  const [, second] = cluster.machines as Three;
  const { disk } = second.virtual.device('nvme');
  const problem = () => storeOf(second)?.devices.find(({ name }) => name === 'nvme')?.problem;
  await cluster.run(3000);
  second.killDaemon();
  disk.files.delete('age');
  await second.boot();
  await cluster.until(() => problem()?.includes('according to the file age') === true, 10_000);
  await cluster.run(6000);
  disk.put('age', new Uint8Array(0));
  await cluster.until(() => problem() === null, 10_000);
});
