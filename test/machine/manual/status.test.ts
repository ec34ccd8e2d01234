import { it } from 'vitest';
import { manual } from './manual.ts';

it('operating/status.md', async () => {
  const { cluster, prepare, next, crash } = await manual('operating/status.md', { hosts: 4 });
  const names = ['db', 'mail', 'web1', 'web2', 'wiki', 'build'];
  for (const [index, name] of names.entries()) {
    const more = name === 'build' ? ' --unprotected' : '';
    await prepare(`vm create ${name} --memory 4G --disk size=20G${more}`);
    await prepare(`vm start ${name} --on h${index < 2 ? index + 1 : 3}`);
  }
  await crash('h3');
  await cluster.run(60_000);
  await next('cluster status');
  await next('cluster status');
  await cluster.machine('h3').boot();
  await cluster.until(
    () => cluster.machine('h1').manager.status().warnings.length === 0,
    60_000,
    100,
  );
  cluster.world.partition('ha', [
    ['h1', 'h2'],
    ['h3', 'h4'],
  ]);
  await cluster.run(12_000);
  await next('cluster status');
});
