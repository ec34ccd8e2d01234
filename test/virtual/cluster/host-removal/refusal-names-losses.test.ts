// A refusal that suggests --force also says what --force would lose.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster } from '../../../support/cluster.ts';

it('names what is lost with a host also where another one is away for a moment', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const policy = { failuresToTolerate: 0, stripes: 1 } as const;
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * 2 ** 20 }], policy, hosts: [hostId('host-2')] });
  await cluster.run(5000);
  for (const name of ['host-2', 'host-3']) cluster.machine(name).crash();
  await cluster.run(10_000);
  const { manager } = cluster.machine('host-1');
  await expect(cluster.wait(manager.removeHost('host-2'))).rejects.toMatchObject({
    message: expect.stringContaining('web'),
    hint: expect.stringContaining('--force'),
  });
});

it('names what needs it while others are away, though they may come back', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * 2 ** 20 }] });
  await cluster.run(5000);
  for (const name of ['host-2', 'host-3']) cluster.machine(name).crash();
  await cluster.run(10_000);
  const { manager } = cluster.machine('host-1');
  const said = await cluster.wait(manager.removeHost('host-3').then(() => 'removed', String));
  expect(said).toMatch(
    /Without host-3 these objects are inaccessible while other hosts are offline: web, web\/disk0/,
  );
});
