// A copy whose files are gone or damaged, on a device that works.

import { expect, it } from 'vitest';
import { Cluster, MiB } from '../../../support/cluster.ts';

it.each([
  ['gone', 'another host', []],
  ['damaged', 'another host', []],
  ['damaged', 'the same device, where there is no other', ['host-3']],
])('makes a copy anew whose files are %s on %s', async (how, _where, witnesses) => {
  const cluster = await Cluster.started({
    hosts: 3,
    witnesses,
    timings: { repairDelayMs: 20_000 },
  });
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }] });
  const { manager } = cluster.machine('host-1');
  const other = cluster.machine('host-2');
  other.crash();
  await cluster.run(5000);
  for (const name of [...other.disk.files.keys()]) {
    if (!name.startsWith('components/')) continue;
    if (how === 'gone') other.disk.files.delete(name);
    else if (name.endsWith('.head')) for (const at of [20, 4116]) other.disk.damage(name, at);
  }
  await other.boot();
  await cluster.until(() => manager.object('web/disk0').problems.length === 0, 300_000);
  expect(cluster.boots('web')).toBe(1);
});
