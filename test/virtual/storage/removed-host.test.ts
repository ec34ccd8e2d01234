// A host that was removed from the cluster while it was away is switched on again. The TLS transport takes a session
// from every host with a certificate, and who was removed learns so only by that session: until its list of members is
// written (here: 1 s, or never where its disk is full) it talks to the others as before.

import { expect, it } from 'vitest';
import type { VmId } from '../../../src/model/ids.ts';
import type { Store } from '../../../src/storage/store.ts';
import { type LeaseHost, LeaseWorld } from '../../support/lease-world.ts';

const ageMs = 15_000;
const intervalMs = 2000;

it('a removed host that is switched on again brings no removed VM back', async () => {
  const timings = { tombstoneAgeMs: ageMs, tombstoneIntervalMs: intervalMs };
  const world = new LeaseWorld({ seed: 1, hosts: 3, timings });
  await world.boot();
  const [one, two, three] = world.hosts as [LeaseHost, LeaseHost, LeaseHost];
  const policy = { failuresToTolerate: 1, stripes: 1 };
  const vm: VmId = await world.clock.wait(
    (two.store as Store).createVm({
      name: 'old',
      cpus: 1,
      memoryBytes: 0,
      boot: 'none',
      protected: false,
      priority: 'medium',
      disks: [{ name: 'disk0', sizeBytes: 4096, policy }],
    }),
  );
  await world.clock.run(2000);
  await world.clock.wait((two.store as Store).setMetadata(vm, 'any', 'key', 1));
  await world.clock.run(100);
  await world.clock.wait((two.store as Store).setMetadata(vm, 'any', 'key', 2));
  await world.clock.run(2000);
  await world.clock.wait((one.store as Store).stop()); // switched off in order
  one.crash(true);
  await world.clock.run(8000);
  world.hosts.splice(0, 1); // `holdfast host remove host-1`
  await world.clock.wait((two.store as Store).removeVm(vm));
  await world.clock.run(ageMs + 3 * intervalMs);
  expect(two.store?.vms()).toEqual([]);

  await one.boot();
  await world.clock.run(1000);
  one.crash(true); // it has learned that it was removed, and keeps to itself from now on
  await world.clock.run(10_000);
  expect(two.store?.vms().map(({ name }) => name)).toEqual([]);
  expect(three.store?.vms().map(({ name }) => name)).toEqual([]);
});
