// What the operator sees of the conversion of disks of format 1.

import { expect, it } from 'vitest';
import { Cluster } from '../../support/cluster.ts';
import { withFormatOne } from '../../support/old-data.ts';
import { served } from './served-cluster.ts';

it('shows the progress, and what holds a disk up', async () => {
  const beginAudits = withFormatOne();
  const cluster = new Cluster({ hosts: 3 });
  const { manager, run, json, addVm, crash } = await served(cluster);
  await addVm('web');
  beginAudits();
  // The first audit has yet to come.
  const { disk } = cluster.machine('host-2');
  disk.isFull = true;
  await addVm('new', { policy: 'single', hosts: [cluster.machines[0].name] });
  await cluster.run(15_000);
  const status = (await run('cluster upgrade status')).out;
  expect(status).toMatch(/^Conversion +1 of 2 disks converted, 4 MiB of 8 MiB left$/m);
  expect(status).toMatch('The conversion of web/disk0 waits: device main of host-2 is full.');
  const waiting = () => manager.status().warnings.filter((it) => it.code === 'conversion-waiting');
  expect(waiting()).toMatchObject([{ device: 'main' }]);

  disk.isFull = false;
  await crash('host-2');
  expect((await json('cluster upgrade status')).conversion).toMatchObject({
    obstacles: [{ reason: 'away', host: 'host-2', disks: ['web/disk0'] }],
  });
  expect(waiting()).toHaveLength(1);
  const { problems } = await json('cluster status');
  expect(problems.map(({ code }) => code)).not.toContain('conversion-waiting');

  await cluster.machine('host-2').boot();
  await cluster.until(() => manager.conversion()?.disksLeft === 0, 60_000, 500);
  expect((await run('cluster upgrade status')).out).toMatch(/^Conversion +complete$/m);
  expect(waiting()).toEqual([]);
});
