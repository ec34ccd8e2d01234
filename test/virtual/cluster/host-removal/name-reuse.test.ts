// The name of a removed host is given out again only when no member can still listen to its old installation.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { timings } from '../../../../src/model/limits.ts';
import { Cluster } from '../../../support/cluster.ts';

it('all members agree, a lease after the removal, and with one issuer at a time', async () => {
  const cluster = await Cluster.started({ hosts: 4 });
  const agree = (issuer: string) =>
    cluster.wait(
      cluster.machine(issuer).host?.agreeOnReuse(hostId('host-4')) ??
        Promise.reject(new Error('down')),
    );
  await expect(agree('host-1')).rejects.toThrow('it has host-4 as a member');

  cluster.machine('host-4').crash();
  await cluster.run(5000);
  await cluster.wait(cluster.machine('host-1').manager.removeHost('host-4'));
  const removedAtMs = cluster.now();
  await cluster.run(100);
  await agree('host-1');
  expect(cluster.now() - removedAtMs).toBeGreaterThanOrEqual(timings.leaseDurationMs);
  await expect(agree('host-2')).rejects.toThrow('another host-4 is joining at host-1');

  await cluster.run(30_000);
  cluster.machine('host-3').crash();
  await expect(agree('host-2')).rejects.toThrow('host-3 has not');
  await cluster.machine('host-3').boot();
  await cluster.run(2000);
  await agree('host-2');
});
