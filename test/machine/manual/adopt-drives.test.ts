import { expect, it } from 'vitest';
import { adoptImage } from '../../support/adopted-drives.ts';
import { GiB } from '../../support/cluster.ts';
import { manual } from './manual.ts';

it('operating/adopt-drives.md', async () => {
  const { cluster, prepare, next, rest } = await manual('operating/adopt-drives.md', {
    devices: [{ name: 'the-spare-slot', class: 'fast', diskBytes: 1024 * GiB }],
    paths: { '/mnt/old-store': 'the-spare-slot' },
  });
  cluster.machine('h1').virtual.device('the-spare-slot').disk.pull();
  await prepare('policy create on-main --failures-to-tolerate 1 --class large');
  await prepare('vm create web --memory 2G --disk 1G --policy on-main --storage-hosts h2,h3,h1');
  await cluster.run(7000);
  for (const host of ['h2', 'h3']) cluster.machine(host).crash();
  const { disk } = cluster.machine('h2');
  disk.takeImage();
  await adoptImage(cluster, disk, cluster.machine('h1'), 'the-spare-slot');
  await next('host list-found');
  expect(await prepare('vm recover web --as web2 --accept-data-loss')).toContain('Created VM web2');
  await rest();
});
