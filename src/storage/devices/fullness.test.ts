// How full devices are: reported once at each threshold, and refused to new objects before guests feel it.

import { expect, it } from 'vitest';
import { LeaseWorld } from '../../../test/support/lease-world.ts';
import type { VmSpec } from '../../model/vm/vm.ts';
import type { Store } from '../store.ts';
import { defaultThresholds, fullnessOf, watchFullness } from './fullness.ts';

const MiB = 2 ** 20;

it('tells of each threshold once, and of room only when it is clearly back', () => {
  const told: string[] = [];
  const look = watchFullness({
    device: 'device of h1',
    thresholds: defaultThresholds,
    emit: (type, text) => void told.push(`${type} ${text}`),
  });
  const at = (used: number) => {
    look({ totalBytes: 1000, freeBytes: 1000 - used });
    return told.splice(0);
  };
  expect(at(849)).toEqual([]);
  expect(at(850)).toEqual([
    'storage.hostNearFull The device of h1 is nearly full: 850 B of 1000 B used (85%)',
  ]);
  // Small changes around a threshold are not reported.
  for (const used of [849, 851, 840, 870]) expect(at(used)).toEqual([]);
  expect(at(950)).toEqual([
    'storage.hostFull The device of h1 is full for new objects: 950 B of 1000 B used (95%)',
  ]);
  for (const used of [949, 999, 931]) expect(at(used)).toEqual([]);
  expect(at(929)).toHaveLength(1);
  expect(at(100)).toEqual([
    'storage.hostRoomAgain The device of h1 has free space again: 100 B of 1000 B used (10%)',
  ]);
  // A device that gets full all at once is reported as full, not as nearly full first.
  expect(at(1000)[0]).toMatch(/^storage.hostFull /);
  expect(fullnessOf({ totalBytes: 0, freeBytes: 0 })).toBe('ok');
});

it('a full host takes no new objects, names itself, and has room for what is there', async () => {
  const spec = (name: string, sizeBytes: number): VmSpec => ({
    name,
    cpus: 1,
    memoryBytes: 0,
    boot: 'none',
    disks: [{ name: 'disk0', sizeBytes, policy: { failuresToTolerate: 1, stripes: 1 } }],
    protected: false,
    priority: 'medium',
  });
  const world = new LeaseWorld({ seed: 1, hosts: 3 });
  await world.boot();
  const store = world.hosts[0]?.store as Store;
  await world.clock.wait(store.createVm(spec('first', MiB)));
  const [one, two] = world.hosts;
  // 4% of the two devices are free, which is 40 times what the new disk needs.
  for (const host of [one, two]) {
    if (host !== undefined) host.disk.capacityBytes = Math.ceil(host.disk.usedBytes / 0.96);
  }
  await world.clock.run(2000);
  expect(store.hosts().map((host) => host.fill)).toEqual(['full', 'full', 'ok']);
  const creating = world.clock.wait(store.createVm(spec('second', 4096)));
  await expect(creating).rejects.toMatchObject({
    code: 'no-capacity',
    message: expect.stringMatching(
      /^disk0 needs 4 KiB free on 2 hosts; only host-3 has that; the most elsewhere is 0 B \(host-1\)/,
    ),
  });
  // Existing VMs go on: their locks can be taken, and records are written.
  const [vm] = store.vms();
  expect(await world.clock.wait(store.lock(vm?.vm as never))).toBe(2);
});
