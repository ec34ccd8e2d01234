// `vm remove --confirm-off` through a real API server.

import { expect, it } from 'vitest';
import { served } from './served-cluster.ts';

it('removes a lost VM with a disk at a path only when its removed hosts are stated to be off', async () => {
  const { run, cluster, manager } = await served();
  const cli = (line: string) => run(line.split(' '));
  await cli('vm create web --memory 96MiB --disk path=/dev/san/web');
  const lost = cluster.machines.slice(1);
  for (const machine of lost) machine.crash();
  await cluster.run(20_000);
  for (const { name } of lost) await cli(`host remove ${name} --force`);
  const option = `--confirm-off ${lost.map(({ name }) => name).join(',')}`;
  expect((await cli('vm remove web --purge')).err).toContain(option);
  expect((await cli(`vm remove web --purge ${option}`)).out).toContain('Removed VM web.');
  expect(manager.vms()).toEqual([]);
});
