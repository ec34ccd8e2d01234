// Voters that have just got in touch leave a lapsed lock to its holder for a moment. That must not delay a migration.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

it('migrates a VM right after the start of the cluster', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const { manager } = cluster.machine('host-2');
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  await cluster.wait(manager.startVm('web', { on: hostId('host-1') }));
  await cluster.run(1000);
  const [{ id }] = await cluster.wait(manager.migrations.start('web', { to: hostId('host-2') }));
  expect(await cluster.wait(manager.migrations.wait(id))).toMatchObject({ phase: 'completed' });
  cluster.assertSafe();
});
