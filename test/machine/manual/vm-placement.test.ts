// The examples of the pages about where VMs run, and when they move.

import { expect, it } from 'vitest';
import { manual } from './manual.ts';
import { addDebian } from './uploads.ts';

async function runVms(prepare: (line: string) => Promise<string>, host: string, names: string[]) {
  for (const name of names) {
    await prepare(`vm create ${name} --memory 2G --disk 20G --nic bridge=br0`);
    await prepare(`vm start ${name} --on ${host}`);
  }
}

it('operating/networking.md', async () => {
  const { cluster, manager, prepare, next, rest } = await manual('operating/networking.md');
  await addDebian({ cluster, manager });
  await next('vm create web');
  await prepare('vm start web --on h2');
  await runVms(prepare, 'h2', ['router']);
  await next('vm set router');
  cluster.machine('h2').virtual.uplinks.cut(cluster.world.time, 'br0');
  await cluster.run(20_000);
  expect(await prepare('vm migrations')).toMatch(/^web +h2 +h\d +network .* completed/m);
  await rest();
});

it('operating/service-checks.md', async () => {
  const { cluster, prepare, next } = await manual('operating/service-checks.md');
  for (const name of ['db', 'web'])
    await prepare(`vm create ${name} --memory 2G --disk 20G --nic bridge=br0`);
  await next('vm set db');
  await next('vm set web');
  await next('vm start');
  cluster.machine(cluster.running('web')[0]).guest('web').isServiceBroken = true;
  await cluster.run(35_000);
  expect(await prepare('vm list')).toMatch(/^web +service failing +h3 +yes +failing/m);
});

it('operating/rules.md', async () => {
  const { cluster, prepare, next } = await manual('operating/rules.md');
  await runVms(prepare, 'h1', ['db1', 'db2']);
  await next('vm set db1');
  await next('vm set db2');
  await cluster.run(20_000);
  await next('vm migrations');
});

it('operating/migration.md', async () => {
  const { prepare, rest } = await manual('operating/migration.md');
  await runVms(prepare, 'h1', ['web']);
  await rest();
});
