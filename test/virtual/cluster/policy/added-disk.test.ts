// The policy of a disk that is added without one.

import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';
import { ended, MiB } from '../tasks/support.ts';

const single = { failuresToTolerate: 0, stripes: 1 };
const striped = { failuresToTolerate: 1, stripes: 2 };

it.each([
  { hosts: 1, policies: [single], policy: single },
  { hosts: 3, policies: [single, striped], policy: striped },
])(
  "is that of the VM's most tolerant disk, on $hosts hosts",
  async ({ hosts, policies, policy }) => {
    const cluster = await Cluster.started({ hosts });
    const { manager } = cluster.machine('host-1');
    const disks = policies.map((one) => ({ sizeBytes: MiB, policy: one }));
    await cluster.wait(manager.createVm({ name: 'web', memoryBytes: 96 * MiB, disks }));
    const task = await cluster.wait(manager.addDisk('web', { sizeBytes: MiB }, null));
    expect((await ended(cluster, manager, task)).error).toBeNull();
    expect(manager.vm('web').spec.disks[disks.length]).toMatchObject({ policy });
  },
);
