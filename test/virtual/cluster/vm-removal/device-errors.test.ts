// Operations of a device fail while something is removed from it.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import { Cluster, fastDevices, MiB } from '../../../support/cluster.ts';
import { settlesWithin } from '../../../support/settles-within.ts';

it.each(['head', 'data'])(
  'gives back the space of a removed VM though its %s could not be removed at once',
  async (part) => {
    const cluster = await Cluster.started({ hosts: 3 });
    const policy = { failuresToTolerate: 1, stripes: 1, thick: true } as const;
    await cluster.makeWeb({ disks: [{ sizeBytes: 32 * MiB }], policy });
    const { disk } = cluster.machine('host-2').virtual;
    expect(disk.usedBytes).toBeGreaterThan(32 * MiB);
    let failures = 0;
    disk.fault = ({ kind, file }) => {
      if (failures > 0 || kind !== 'remove' || !file.endsWith(part)) return null;
      failures += 1;
      return new DiskError('failed', 'input/output error');
    };
    const { manager } = cluster.machine('host-1');
    await cluster.wait(manager.removeVm('web'));
    const isFree = () => cluster.machines.every((one) => one.disk.usedBytes < 16 * MiB);
    await cluster.until(isFree, 2 * 3_600_000, 1000);
    await cluster.run(60_000);
    expect(failures).toBe(1);
    expect(manager.vms()).toEqual([]);
    expect(cluster.machine('host-1').disk.usedBytes).toBeLessThan(16 * MiB);
    expect(disk.usedBytes).toBeLessThan(16 * MiB);
  },
);

it('gives back the space of a copy that a further device did not take', async () => {
  const cluster = await Cluster.started({ hosts: 3, devices: fastDevices });
  const policy = { failuresToTolerate: 0, stripes: 1 } as const;
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }], policy, hosts: [hostId('host-1')] });
  const all = cluster.machines.map(({ virtual }) => virtual.device('nvme').disk);
  let failures = 0;
  for (const disk of all)
    disk.fault = ({ kind, file }) => {
      const isIt = file.startsWith('components/') && (kind === 'remove' || failures === 0);
      if (failures === 2 || !isIt || (kind !== 'remove' && kind !== 'sync')) return null;
      failures += 1;
      return new DiskError('failed', 'input/output error');
    };
  const { manager } = cluster.machine('host-1');
  await cluster.wait(manager.setDiskPolicy('web', 'disk0', { ...policy, deviceClass: 'fast' }));
  await settlesWithin(cluster, 300_000, () => {
    expect(failures).toBe(2);
    expect(manager.object('web/disk0').problems).toEqual([]);
    const left = all
      .flatMap(({ files }) => [...files.keys()])
      .filter((name) => name.endsWith('.data'));
    expect(left).toHaveLength(1);
  });
});
