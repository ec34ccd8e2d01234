// An idle disk with three copies shall have two, just after the device of one has stopped to answer.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';

it.each(firstOf(2, ['host-1', 'host-3', 'host-2', 'host-4', 'host-5']))(
  'keeps both copies that are there (%s has failed)',
  async (failed) => {
    const devices = [{ name: 'nvme', class: 'fast', diskBytes: 2 ** 30 }] as const;
    const cluster = await Cluster.started({ hosts: 6, devices });
    const policy = { failuresToTolerate: 2, stripes: 1, deviceClass: 'fast' } as const;
    await cluster.makeWeb({
      disks: [{ sizeBytes: 2 * MiB }],
      policy,
      hosts: cluster.machines.slice(0, 5).map(({ name }) => name),
    });
    const { manager } = cluster.machine('host-4');
    await cluster.wait(manager.startVm('web', { on: hostId('host-6') }));
    await cluster.run(5000);
    cluster.workload.blocks = 0; // from now on it lives, and neither reads nor writes
    await cluster.run(15_000);
    const states = () =>
      manager.object('web/disk0').components.map(({ host, state }) => `${host} ${state}`);
    cluster.machine(failed).virtual.device('nvme').disk.isFailed = true;
    await cluster.wait(manager.setDiskPolicy('web', 'disk0', { ...policy, failuresToTolerate: 1 }));
    await cluster.run(60_000);
    expect(states().filter((one) => one.endsWith(' active'))).toHaveLength(2);
  },
);
