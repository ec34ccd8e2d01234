// The work on a thin disk follows its data, not its size. A disk of 10 TiB has ten million regions.

import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';
import { isLongRun } from '../../../support/effort.ts';

const TiB = 2 ** 40;
const single = { failuresToTolerate: 0, stripes: 1 };

/** A running VM with one replica of a large disk, and the count of operations on the data files of all hosts. */
async function largeDisk(sizeBytes: number, timings = {}) {
  const cluster = new Cluster({ hosts: 3, timings });
  const work = { operations: 0 };
  for (const { disk } of cluster.machines) {
    disk.capacityBytes = 100 * TiB;
    disk.fault = ({ file }) => {
      if (file.endsWith('.data')) work.operations += 1;
      return null;
    };
  }
  await cluster.start();
  const hosts = [cluster.machine('host-1').name];
  await cluster.runWeb({ disks: [{ sizeBytes }], policy: single, hosts });
  return { cluster, work, manager: cluster.machine('host-1').manager };
}

it.each([
  ['gets a second replica', { failuresToTolerate: 1, stripes: 1 }, 'is in sync again'],
  ['is restriped', { failuresToTolerate: 0, stripes: 3 }, 'has 3 stripes now'],
])('a nearly empty disk %s without a visit to each region', async (_what, policy, text) => {
  const { cluster, work, manager } = await largeDisk(isLongRun ? 10 * TiB : TiB);
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', policy));
  const { events } = cluster.machine('host-1');
  await cluster.until(() => events.some((event) => event.text.includes(text)), 30_000);
  expect(work.operations).toBeLessThan(5000);
  // The next writer finds whatever bits are still set, and reconciles their regions.
  cluster.machine('host-1').killDaemon();
  await cluster.machine('host-1').boot();
  const writes = cluster.writes('web');
  await cluster.run(10_000);
  expect(cluster.writes('web')).toBeGreaterThan(writes);
  expect(work.operations).toBeLessThan(10_000);
});

it('the scrub finds a corrupt block without a visit to each region', async () => {
  const { cluster, work, manager } = await largeDisk(10 * TiB, { scrubIntervalMs: 10_000 });
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(5000);
  const holder = cluster.machines.find(({ disk }) =>
    [...disk.files.keys()].some((name) => name.endsWith('.data')),
  );
  const name = [...(holder?.disk.files.keys() ?? [])].find((one) => one.endsWith('.data'));
  holder?.disk.damage(name as string, 7 * TiB);
  work.operations = 0;
  const isFound = () => holder?.events.some(({ text }) => text.includes(`offset ${7 * TiB} `));
  await cluster.until(() => isFound() === true, 20_000);
  expect(work.operations).toBeLessThan(2000);
});

it('neither the events nor the progress of a copy show holes as work', async () => {
  const { cluster, manager } = await largeDisk(TiB);
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', { ...single, failuresToTolerate: 1 }));
  const { events } = cluster.machine('host-1');
  const announced = () => events.find(({ text }) => text.startsWith('Resyncing'))?.text;
  await cluster.until(() => announced() !== undefined, 30_000, 0.1);
  expect(manager.object('web/disk0').resync).toMatchObject({
    bytesLeft: 0,
    secondsLeft: null,
    isEstimating: true,
  });
  expect(announced()).toMatch(/on host-\d$/);
});
