import { expect, it } from 'vitest';
import type { VmId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import type { Store } from '../../../../src/storage/store.ts';
import { LeaseWorld } from '../../../support/lease-world.ts';

it('one file that can not be removed keeps no others', async () => {
  const world = new LeaseWorld({ seed: 1, hosts: 3 });
  await world.boot();
  const store = () => world.hosts[0]?.store as Store;
  const vms: VmId[] = [];
  for (const name of ['a', 'b', 'c', 'd']) {
    const policy = { failuresToTolerate: 1, stripes: 1 };
    const disks = [{ name: 'disk0', sizeBytes: 2 ** 20, policy }];
    const usual = { cpus: 1, memoryBytes: 0, boot: 'none', protected: false, priority: 'medium' };
    vms.push(await world.clock.wait(store().createVm({ ...usual, name, disks } as never)));
  }
  await world.clock.run(2000);
  const host = world.hosts[1] as (typeof world.hosts)[number];
  const objects = () => [
    ...new Set(
      [...host.disk.files.keys()]
        .filter((name) => name.startsWith('components/'))
        .sort()
        .map((name) => name.slice('components/'.length).split('.')[0] as string),
    ),
  ];
  expect(objects().length).toBeGreaterThan(1);
  const bad = objects()[0] as string;
  const isOf = (vm: VmId) => JSON.stringify(store().exportEntries(vm)).includes(bad);
  const first = vms.find(isOf) as VmId;
  host.disk.fault = ({ kind, file }) =>
    kind === 'remove' && file.includes(bad) ? new DiskError('failed', 'needs cleaning') : null;
  await world.clock.wait(store().removeVm(first));
  await world.clock.run(2000);
  host.crash(false);
  await host.boot();
  await world.clock.run(10_000);
  for (const vm of vms) if (vm !== first) await world.clock.wait(store().removeVm(vm));
  await world.clock.run(600_000);
  expect(objects()).toEqual([bad]);
});
