import { it } from 'vitest';
import { GiB } from '../../support/cluster.ts';
import { manual } from './manual.ts';

it('operating/devices.md', async () => {
  const { cluster, prepare, next } = await manual('operating/devices.md', {
    devices: [
      { name: 'nvme1', class: 'fast', diskBytes: 2048 * GiB },
      { name: 'nvme2', class: 'fast', diskBytes: 1024 * GiB },
    ],
    timings: { repairIntervalMs: 500 },
    paths: { '/mnt/nvme1': 'nvme1' },
  });
  await prepare('policy create ssd --failures-to-tolerate 1 --class fast');
  await prepare('vm create db --memory 8G --disk 40G,policy=ssd --storage-hosts h1,h2,h3');
  await prepare('vm start db');
  // The drain runs in virtual time first, because the command would wait in real time.
  await prepare('host drain-device h1 nvme1 --no-wait');
  await cluster.run(15_000);
  await next('host drain-device');
  await next('host remove-device');
});
