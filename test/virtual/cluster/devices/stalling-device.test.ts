// A device that makes nothing durable for a while, because it has much to write or looks for another path, loses nothing.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, fastDevices, MiB } from '../../../support/cluster.ts';

it('a guest whose only copy is on a device that is busy for a minute waits, and goes on', async () => {
  const cluster = await Cluster.started({ hosts: 3, devices: fastDevices });
  const policy = { failuresToTolerate: 0, stripes: 1, deviceClass: 'fast' } as const;
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy, hosts: [hostId('host-1')] });
  const { virtual } = cluster.machine('host-1');
  virtual.device('nvme').disk.syncsAtMs = cluster.now() + 60_000;
  await cluster.run(90_000);
  const writes = cluster.writes('web');
  await cluster.run(10_000);
  expect(cluster.boots('web')).toBe(1);
  expect(cluster.writes('web')).toBeGreaterThan(writes);
});
