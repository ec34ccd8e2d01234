// A host records a power-off because the VM's own host is dead, and fails in the middle of that.

import { expect, it } from 'vitest';
import { protectionOf } from '../../../../src/model/ha/protection.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

it('the VM is repaired, like any other that is off', async () => {
  const cluster = await Cluster.started({ hosts: 7, timings: { repairDelayMs: 30_000 } });
  await cluster.runWeb({
    disks: [{ sizeBytes: MiB }],
    affinity: { hosts: [hostId('host-1')], required: true }, // so HA leaves it
  });
  await cluster.until(
    () => cluster.machine('host-1').manager.vm('web').protection.status === 'protected',
    10_000,
  );
  const asked = cluster.machine('host-6');
  let isOff = false;
  cluster.world.observe({
    reached(_, point) {
      if (isOff || point.at !== 'register.committed' || point.record.kind !== 'namespace') return;
      if (protectionOf(point.record)?.protected !== false) return;
      if (point.record.lock.holder !== asked.name) return;
      isOff = true;
      asked.crash(); // for good
    },
  });
  cluster.machine('host-1').crash(); // for good
  await cluster.run(1000);
  const { manager } = cluster.machine('host-2');
  for (let tries = 0; tries < 20 && !isOff; tries += 1) {
    const stopped = asked.manager.stopVm('web', { force: true });
    stopped.catch(() => undefined);
    await cluster.run(500);
  }
  expect(isOff).toBe(true);
  await settlesWithin(cluster, 300_000, () => {
    expect(manager.objects({ problems: true }).map((one) => [one.label, ...one.problems])).toEqual(
      [],
    );
  });
});
