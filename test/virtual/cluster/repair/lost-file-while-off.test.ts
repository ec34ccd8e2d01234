// A copy whose files are damaged, of a VM that is off: its disks are open only for a moment at a time.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

it('makes the copy anew', async () => {
  const cluster = await Cluster.started({ hosts: 5, timings: { repairDelayMs: 20_000 } });
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }] });
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(30_000);
  const { inSync } = manager.object('web/disk0');
  const other = cluster.machine('host-2');
  other.crash();
  await cluster.run(5000);
  for (const name of other.disk.files.keys()) {
    if (/^components\/.*\.head$/.test(name))
      for (const at of [20, 4116]) other.disk.damage(name, at);
  }
  await other.boot();
  // It is started for a moment: that copy does not count from then on.
  await cluster.wait(manager.startVm('web', { on: hostId('host-1') }));
  await cluster.run(5000);
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.until(() => manager.object('web/disk0').problems.length === 0, 600_000);
  expect(manager.object('web/disk0').inSync).not.toEqual(inSync);
});
