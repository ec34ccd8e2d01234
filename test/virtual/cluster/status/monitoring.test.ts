// What the hosts of a cluster report to a monitoring system through a migration and a failover.

import { expect, it } from 'vitest';
import type { Observation } from '../../../../src/manager/monitoring/api.ts';
import { Cluster } from '../../../support/cluster.ts';

it('measures a guest on its own host, and observes its migration and failover once', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const observed: Observation[] = [];
  for (const { manager } of cluster.machines)
    manager.monitoring.onObservation((one) => observed.push(one));
  const monitoring = (host: string) => cluster.machine(host).manager.monitoring;
  const snapshot = (host: string) => cluster.wait(monitoring(host).snapshot());
  await cluster.runWeb({ disks: [{ sizeBytes: 2 ** 22 }] });

  const healthy = await snapshot('host-1');
  expect(healthy).toMatchObject({ toleratedHostFailures: 1, status: { warnings: [] } });
  expect([...healthy.onHaNetwork]).toHaveLength(3);
  expect([...healthy.vmsByProtection]).toEqual([['protected', 1]]);
  expect([...healthy.objects.byState]).toEqual([['compliant', 2]]);
  expect(healthy.events.get('vm.started')).toBe(1);
  const [disk] = healthy.guests[0]?.disks ?? [];
  expect(disk?.writes).toBeGreaterThan(0);
  expect(disk?.writtenBytes).toBeGreaterThanOrEqual(512 * (disk?.writes ?? 0));
  expect((await snapshot('host-2')).guests).toEqual([]);
  expect(await cluster.wait(monitoring('host-2').isReady())).toBe(true);

  const target = cluster.machine('host-2');
  await cluster.wait(target.manager.migrations.start('web', { to: target.name }));
  await cluster.until(() => observed.length > 0, 20_000);
  await cluster.run(2000);
  target.crash();
  await cluster.until(() => observed.length > 1, 20_000);
  await cluster.run(1000);
  const [recovery] = ['host-1', 'host-3'].flatMap((host) =>
    cluster.machine(host).manager.recoveries(),
  );
  expect(observed).toMatchObject([
    { kind: 'migration', migration: { phase: 'completed' } },
    { kind: 'recovery', durationMs: recovery?.recovery.startedAtMs },
  ]);
  const degraded = await snapshot('host-1');
  expect(degraded.toleratedHostFailures).toBe(0);
  expect(degraded.onHaNetwork).toEqual(new Set(['host-1', 'host-3']));
  expect([...degraded.vmsByRedundancy]).toEqual([['degraded', 1]]);
  expect([...degraded.objects.byState]).toEqual([['noncompliant', 2]]);

  cluster.machine('host-1').crash();
  cluster.machine('host-3').crash();
  await target.boot();
  expect(await cluster.wait(monitoring('host-2').isReady())).toBe(false);
});
