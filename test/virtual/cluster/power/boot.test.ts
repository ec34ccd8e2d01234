// What a VM boots from can be changed once its disk holds a system.

import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';

it('counts from the next start on', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * 2 ** 20 }] });
  const { manager } = cluster.machine('host-1');
  expect(manager.vm('web').spec.boot).toBe('counter');
  const { spec } = await cluster.wait(manager.setBoot('web', 'disk'));
  expect(spec).toEqual({ ...manager.vm('web').spec, boot: 'disk' });
  cluster.machine('host-1').virtual.bootProblem = 'this host has no boot image countr';
  await expect(cluster.wait(manager.setBoot('web', 'countr'))).rejects.toThrow(/no boot image/);
  const disks = [{ sizeBytes: 4 * 2 ** 20 }];
  await expect(cluster.makeWeb({ name: 'db', disks, boot: 'Disk' })).rejects.toMatchObject({
    hint: 'Write `disk` in lower case.',
  });
});

it('does not come from a disk that the VM can do without', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const disks = [{ sizeBytes: 4 * 2 ** 20, required: false }];
  await expect(cluster.makeWeb({ disks, boot: 'disk' })).rejects.toThrow(
    'disks[0].required: the VM boots from this disk',
  );
  await cluster.makeWeb({ disks });
  const { manager } = cluster.machine('host-1');
  const refusal = 'VM web boots from its first disk, so that disk must be required';
  await expect(cluster.wait(manager.setBoot('web', 'disk'))).rejects.toThrow(refusal);
  await cluster.wait(manager.setRequired('web', 'disk0', true));
  await cluster.wait(manager.setBoot('web', 'disk'));
  await expect(cluster.wait(manager.setRequired('web', 'disk0', false))).rejects.toThrow(refusal);
});
