// A VM is switched off, and its only copy has bad blocks. These are tried again some seconds later, in case they can be read by
// then. The repair waits for that, and does not begin anew each time.

import { expect, it } from 'vitest';
import { Cluster, MiB } from '../../../support/cluster.ts';

it('its other copy comes up to date', async () => {
  const cluster = await Cluster.started({ hosts: 3, timings: { repairIntervalMs: 500 } });
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }] });
  cluster.machine('host-2').crash();
  await cluster.run(5000);
  const { manager, virtual } = cluster.machine('host-1');
  await cluster.wait(manager.stopVm('web', { force: true }));
  expect(virtual.disk.corrupt(40).length).toBeGreaterThan(0);
  await cluster.machine('host-2').boot();
  await cluster.until(() => manager.object('web/disk0').inSync.length === 2, 60_000);
});
