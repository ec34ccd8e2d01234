import { it } from 'vitest';
import { GiB, MiB } from '../../support/cluster.ts';
import { takeSpace } from '../../support/taken-space.ts';
import { manual } from './manual.ts';

it('operating/capacity.md', async () => {
  const { cluster, prepare, next, rest } = await manual('operating/capacity.md', {
    writeIntervalMs: 5000,
  });
  const create = (name: string, memory: string, size: string, on: string, hosts: string) =>
    prepare(
      `vm create ${name} --memory ${memory} --disk size=${size} --storage-hosts ${hosts}`,
    ).then(() => prepare(`vm start ${name} --on ${on}`));
  await create('db', '48G', '500G', 'h1', 'h1,h2,h3');
  await create('web', '24G', '200G', 'h2', 'h2,h3,h1');
  await create('cache', '20G', '100G', 'h3', 'h3,h1,h2');
  for (const host of ['h1', 'h2']) takeSpace(cluster, host, { vm: 'db', bytes: 300 * GiB });
  for (const host of ['h2', 'h3']) takeSpace(cluster, host, { vm: 'web', bytes: 150 * GiB });
  await cluster.run(2000);
  await next('cluster status');
  const stop = takeSpace(cluster, 'h2', { bytesPerSecond: 100 * MiB });
  await cluster.run(130_000);
  await next('cluster status');
  stop();
  await rest();
});
