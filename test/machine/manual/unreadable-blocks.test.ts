import { it } from 'vitest';
import { GiB } from '../../support/cluster.ts';
import { manual } from './manual.ts';

it('operating/unreadable-blocks.md', async () => {
  const { cluster, prepare, next } = await manual('operating/unreadable-blocks.md', {
    devices: [
      { name: 'nvme1', class: 'fast', diskBytes: 2048 * GiB },
      { name: 'nvme2', class: 'fast', diskBytes: 1024 * GiB },
    ],
    timings: { repairIntervalMs: 500 },
  });
  await prepare('policy create one --failures-to-tolerate 0 --class fast');
  await prepare('vm create logs --memory 1G --disk 20G,policy=one --storage-hosts h3');
  await prepare('vm start logs');
  await cluster.run(10_000);
  await prepare('vm stop logs');
  cluster.machine('h3').virtual.device('nvme1').disk.corrupt(2);
  // A drain reads every block, and so finds the corrupt ones.
  await prepare('host drain-device h3 nvme1 --no-wait');
  await cluster.run(15_000);
  await next('object list');
  await next('object show');
  await next('vm clone');
  await next('disk accept');
});
