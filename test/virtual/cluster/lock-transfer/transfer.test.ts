// A live migration moves the running guest with its lock, its protection and the machine that it was started with.

import { expect, it } from 'vitest';
import { migrationSteps } from '../../../../src/ports/probe.ts';
import { MiB, Migrating } from './support.ts';

it('moves the guest, and HA sees no failure', async () => {
  const disks = [{ sizeBytes: 4 * MiB }, { sizeBytes: 4 * MiB }];
  const web = await Migrating.setUp({ vm: { disks } });
  const { cluster, source, target, master } = web;
  const { epoch } = master.manager.vm('web');
  const seen = new Set<string>();
  const id = await web.begin();
  await cluster.until(
    () => {
      for (const { manager } of cluster.machines) {
        const { power, protection } = manager.vm('web');
        seen.add(`${power}, ${protection.status}`);
      }
      return web.eventTypes('vm.migrated').length > 0;
    },
    2000,
    1,
  );
  expect(await web.ended(id)).toMatchObject({ phase: 'completed', downtimeMs: expect.any(Number) });
  await web.expectWorking(target, 1);
  expect([...seen]).toEqual(['running, protected']);
  const steps = cluster.points.map(({ at }) => at).filter((at) => at.startsWith('migration.'));
  expect(steps).toEqual(Object.keys(migrationSteps));
  expect(master.manager.vm('web')).toMatchObject({ host: target.name, epoch: epoch + 1 });

  expect(await web.migrate({ to: source.name })).toMatchObject({ phase: 'completed' });
  expect(await web.migrate()).toMatchObject({ phase: 'completed' });
  await web.expectWorking(target, 1);
  const expected = ['vm.migrating', 'vm.migrated', 'vm.protected'];
  expect(new Set(web.eventTypes(''))).toEqual(new Set(expected));

  target.crash();
  await cluster.until(() => cluster.running('web').length === 1, 10_000);
});
