// A replica whose file has become shorter while its host was off, as after a check of the file system.

import { expect, it } from 'vitest';
import { Cluster, MiB } from '../../../support/cluster.ts';

const sizeBytes = 8 * MiB;

it.each([
  ['data', 0, 'host-1'],
  ['data', sizeBytes, 'host-1'],
  ['data', sizeBytes / 2, 'host-2'],
  ['head', 8192, 'host-2'],
])('is repaired before it is read: .%s with %i bytes on %s', async (ending, bytes, host) => {
  const cluster = await Cluster.started({ hosts: 3, timings: { repairDelayMs: 20_000 } });
  await cluster.runWeb({ disks: [{ sizeBytes }] });
  await cluster.run(3000);
  await cluster.wait(cluster.machine('host-1').manager.stopVm('web', { force: true }));
  await cluster.run(10_000);
  const hurt = cluster.machine(host);
  hurt.crash();
  const [name] = [...hurt.disk.files.keys()].filter((one) => one.endsWith(`.${ending}`));
  hurt.disk.put(name, hurt.disk.bytesOf(name).slice(0, bytes));
  await hurt.boot();
  await cluster.run(5000);

  // The invariants check all that the guest reads.
  const { manager } = cluster.machine('host-3');
  await cluster.wait(cluster.machine('host-3').startVm('web', host));
  await cluster.run(3000);
  await cluster.until(() => manager.object('web/disk0').problems.length === 0, 300_000);
  expect(cluster.running('web')).toEqual([host]);

  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.run(5000);
  const { components, inSync } = manager.object('web/disk0');
  const [one, other] = components.map(({ host, component }) =>
    Buffer.from(cluster.machine(host).disk.bytesOf(`components/${component}.data`)),
  );
  expect(inSync).toHaveLength(2);
  expect(one.subarray(0, sizeBytes).some((byte) => byte !== 0)).toBe(true);
  expect(one.compare(other, 0, sizeBytes, 0, sizeBytes)).toBe(0);
});
