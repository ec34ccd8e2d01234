// The overview's table of failures and its list of problems, from the answers of simulated clusters.

import { expect, it } from 'vitest';
import { failureRows } from '../../../web/src/pages/overview/failure-rows.ts';
import { problemGroups } from '../../../web/src/pages/overview/problem-groups.ts';
import { Cluster, type ClusterOptions, fastDevices, GiB, MiB } from '../../support/cluster.ts';
import { takeSpace } from '../../support/taken-space.ts';

const disks = [{ sizeBytes: 2 * MiB }];

/** `web` runs on host-1, and `idle` is off. Their replicas are on the first two of `hosts`. */
async function setUp(options: ClusterOptions, hosts = ['host-1', 'host-2', 'host-3']) {
  const cluster = await Cluster.started({ writeIntervalMs: 1000, ...options });
  await cluster.makeWeb({ name: 'idle', disks, hosts });
  await cluster.runWeb({ disks, hosts });
  const { manager } = cluster.machine('host-1');
  const status = () => cluster.wait(manager.health.status());
  async function answers() {
    const { readiness, hosts: all } = await status();
    const { failures } = await cluster.wait(manager.capacity.whatIf({}));
    return [failures, readiness, all.filter((it) => it.isWitness).map((it) => it.name)] as const;
  }
  const table = async () =>
    failureRows(...(await answers())).map((it) => [
      it.label,
      it.restarted,
      it.down,
      it.off,
      it.losingData,
      it.tone,
    ]);
  async function crash(...names: string[]): Promise<void> {
    for (const name of names) cluster.machine(name).crash();
    await cluster.run(8000);
  }
  return { cluster, manager, status, answers, table, crash };
}

it('lists each host of a small cluster, and gives the harmless ones of a larger one a single row', async () => {
  expect(await (await setUp({ hosts: 3 })).table()).toEqual([
    ['host-1', 1, 0, 0, 0, undefined],
    ['host-2', 0, 0, 0, 0, undefined],
    ['host-3', 0, 0, 0, 0, undefined],
  ]);
  expect(await (await setUp({ hosts: 5 })).table()).toEqual([
    ['Any of 5 hosts', 1, 0, 0, 0, undefined],
  ]);
});

it('puts lost data first, counts the VMs that are off apart, and names witnesses and devices', async () => {
  const { manager, cluster, table, crash } = await setUp({
    hosts: 3,
    witnesses: ['host-3'],
    devices: fastDevices,
  });
  await cluster.wait(manager.repairs.setPartialReplicas(false));
  await crash('host-2');
  expect(await table()).toEqual([
    ['host-1', 0, 1, 1, 1, 'danger'],
    ['Device nvme of host-1', null, 1, 1, 1, 'danger'],
    ['Witness host-3', 0, 1, 1, 0, 'warning'],
    ['Device main of host-1', null, 1, 1, 0, 'warning'],
    ['Device main of host-3', null, 1, 1, 0, 'warning'],
  ]);
});

it('does not merge away a host whose unprotected VM would stay down', async () => {
  const { cluster, table } = await setUp({ hosts: 5 });
  await cluster.makeWeb({ name: 'lab', disks, protected: false });
  await cluster.machine('host-4').startVm('lab');
  await cluster.run(2000);
  expect(await table()).toEqual([
    ['host-4', 0, 1, 0, 0, undefined],
    ['Any of 4 other hosts', 1, 0, 0, 0, undefined],
  ]);
});

it('has a row for each site of several hosts', async () => {
  const { answers, table, crash } = await setUp(
    { hosts: 5, witnesses: ['host-5'], sites: ['west', 'west', 'east', 'east', 'office'] },
    ['host-1', 'host-3', 'host-5'],
  );
  expect(await table()).toEqual([
    ['Site west', 1, 0, 0, 0, undefined],
    ['Site east', 0, 0, 0, 0, undefined],
    ['Any of 5 hosts', 1, 0, 0, 0, undefined],
  ]);
  await crash('host-3', 'host-4');
  const [failures, readiness, witnesses] = await answers();
  const rows = failureRows(failures, readiness, witnesses);
  const rowOf = (label: string) => rows.find((it) => it.label === label);
  expect(rowOf('Site west')).toMatchObject({ down: 1, losingData: 1 });
  expect(rowOf('Site office')).toBeUndefined();
  expect(rowOf('Witness host-5')?.texts.join()).toContain('losing site office');
});

it('shows no number that the API has not given', async () => {
  const [[first, ...others], readiness] = await (await setUp({ hosts: 3 })).answers();
  expect(
    failureRows([...others, { ...first, unknown: 'Ask on host-1.' }], readiness, [])[0],
  ).toMatchObject({
    label: 'host-1',
    restarted: null,
    down: null,
    losingData: null,
    texts: ['Ask on host-1.'],
  });
});

it('counts the data of an unmirrored VM as lost with its host', async () => {
  const { cluster, table } = await setUp({ hosts: 3 });
  const policy = { failuresToTolerate: 0, stripes: 1 };
  await cluster.makeWeb({ name: 'lone', disks, policy, hosts: ['host-2'] });
  expect((await table())[0]).toEqual(['host-2', 0, 0, 1, 1, 'danger']);
});

it('merges problems of one kind, but not outages that began at different times', async () => {
  const { cluster, status, crash } = await setUp({ hosts: 7, diskBytes: 8 * GiB });
  for (const host of ['host-1', 'host-2', 'host-3']) takeSpace(cluster, host, { bytes: 7.2 * GiB });
  await crash('host-6');
  await cluster.run(10_000);
  await crash('host-7');
  const groups = problemGroups((await status()).problems);
  expect(groups.map(({ worst, others }) => [worst.subjects[0].name, others.length])).toEqual([
    ['host-7', 0],
    ['host-6', 0],
    ['host-1', 2],
  ]);
  const { effects, steps } = groups[2];
  expect([new Set(effects).size, steps.length]).toEqual([effects.length, 3]);
});
