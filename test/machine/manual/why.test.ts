import { it } from 'vitest';
import { manual } from './manual.ts';

it('operating/why.md', async () => {
  const { prepare, next, rest, crash, cluster } = await manual('operating/why.md');
  const create = (name: string, memory: string, more = '') =>
    prepare(`vm create ${name} --memory ${memory} --disk size=1G --storage-hosts h3,h1,h2 ${more}`);
  await create('web', '4G', '--nic bridge=br0 --ip 192.0.2.10/24');
  await prepare('vm start web --on h1');
  await cluster.run(3000);
  await next('vm show web');
  for (const [name, memory, host] of [
    ['cache', '32G', 'h1'],
    ['batch', '32G', 'h2'],
    ['db', '40G', 'h3'],
  ] as const) {
    await create(name, memory);
    await prepare(`vm start ${name} --on ${host}`);
  }
  await cluster.run(3000);
  await crash('h3');
  await rest();
});
