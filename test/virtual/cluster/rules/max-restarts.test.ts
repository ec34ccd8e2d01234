// The error state of a VM that has reached its `maxRestarts`.

import { expect, it } from 'vitest';
import type { Cluster } from '../../../support/cluster.ts';
import { clusterWith, start } from './support.ts';

async function crashGuest(cluster: Cluster): Promise<void> {
  await cluster.until(() => cluster.running('web').length > 0, 5000);
  await cluster.run(500);
  const [host = ''] = cluster.running('web');
  cluster.machine(host).guest('web').exit(false, 'it crashed');
}

function errorOf(cluster: Cluster): string | undefined {
  const { protection } = cluster.machine('host-2').manager.vm('web');
  return protection.status === 'protected' ? protection.error : undefined;
}

it('the error state outlives the master, and a start begins the count again', async () => {
  const cluster = await clusterWith({ web: { maxRestarts: 2 } });
  const { manager } = cluster.machine('host-2');
  await start(cluster, 'web');
  for (let crashes = 0; crashes < 3; crashes += 1) await crashGuest(cluster);
  await cluster.until(() => errorOf(cluster) !== undefined, 5000);
  expect(errorOf(cluster)).toMatch(/limit of 2 restarts; last failure: its guest exited on host-/);
  const master = cluster.machine(manager.status().master ?? '');
  expect(master.events.filter(({ text }) => text.includes('error state'))).toHaveLength(1);
  master.crash();
  await cluster.run(8000);
  expect(manager.status().warnings.map(({ code }) => code)).toContain('vm-error');
  expect(cluster.boots('web')).toBe(3);

  await start(cluster, 'web');
  expect(errorOf(cluster)).toBeUndefined();
  for (let crashes = 0; crashes < 3; crashes += 1) await crashGuest(cluster);
  await cluster.until(() => errorOf(cluster) !== undefined, 5000);
  expect(cluster.boots('web')).toBe(6);
});

it('failed starts count as well, and a stop ends the error state', async () => {
  const cluster = await clusterWith({ web: { maxRestarts: 2 } });
  const { manager } = cluster.machine('host-2');
  await start(cluster, 'web');
  for (const { virtual } of cluster.machines) virtual.startsFailUntilMs.set('web', 1e9);
  await crashGuest(cluster);
  await cluster.until(() => errorOf(cluster) !== undefined, 10_000);
  expect(cluster.points.filter(({ at }) => at === 'ha.restarting')).toHaveLength(2);
  await cluster.wait(manager.stopVm('web', { force: false }));
  await cluster.run(1000);
  expect(manager.vm('web').protection.status).toBe('unprotected');
  expect(manager.status().warnings).toEqual([]);
});
