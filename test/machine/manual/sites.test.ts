// The examples of the page on sites.

import { it } from 'vitest';
import { manual } from './manual.ts';

it('operating/sites.md', async () => {
  const { cluster, prepare, next, rest } = await manual('operating/sites.md', {
    hosts: 5,
    witnesses: ['h5'],
  });
  for (const start of ['site set east', 'site set west', 'site set office']) await next(start);
  for (const [name, host] of Object.entries({ web: 'h1', db1: 'h2', db2: 'h3' })) {
    await prepare(`vm create ${name} --memory 2G --disk size=4M`);
    await prepare(`vm start ${name} --on ${host}`);
  }
  await cluster.run(3000);
  await next('cluster status');
  await next('cluster admission');
  await rest();
});
