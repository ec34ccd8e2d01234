// Another tree that takes the place of a disk's present one.

import { beforeEach, expect, it } from 'vitest';
import { DiskWorld } from '../../../test/support/disk-world.ts';
import { componentId, type HostId, storeId } from '../../model/ids.ts';
import type { OpenDisk } from './open-disk.ts';

let world: DiskWorld;
let disk: OpenDisk;

/** A disk with copies on hosts 1 and 2, opened by host 3, which is being copied to another component on host 1. */
beforeEach(async () => {
  world = new DiskWorld({ seed: 1 });
  world.record = { ...world.record, policy: { failuresToTolerate: 0, stripes: 1 } };
  await world.start();
  const [one, , three] = world.hosts as [HostId, HostId, HostId];
  world.open(three);
  await world.clock.run(1000);
  disk = world.session?.disk as OpenDisk;
  const { sizeBytes } = world.record;
  const part = { id: componentId('disk.m0.s0.n1'), host: one, store: storeId(one), sizeBytes };
  const make = async () => {
    const request = { component: part.id, object: 'disk', sizeBytes, mustCopyAll: true, format: 2 };
    await world.running.get(three)?.peer.ask(one, 'component.create', request, 1000);
  };
  const next = { stripeBytes: 4096, mirrors: [{ stripes: [part] }] };
  await world.clock.wait(disk.restripe(next, make), 20_000);
});

const counting = () => world.record.inSync.join();

it('takes its place later where the record can not be reached for a moment, with what was written meanwhile', async () => {
  world.fates.push('refused', 'refused', 'refused', 'refused');
  await world.clock.until(() => world.fates.length < 3, 20_000);
  const written = new Promise((resolve) =>
    disk.write(0, new Uint8Array(512).fill(7), false, resolve),
  );
  await world.clock.wait(written, 20_000);
  expect(counting()).toBe('disk.m0.s0,disk.m1.s0');
  await world.clock.until(() => counting() === 'disk.m0.s0.n1', 20_000);
  const read = new Promise((resolve) => disk.read(0, 512, (_error, bytes) => resolve(bytes[0])));
  expect(await world.clock.wait(read, 20_000)).toBe(7);
});

it('is given up where the record does not name it any more', async () => {
  world.fates.push('refused');
  await world.clock.until(() => world.fates.length === 0, 20_000);
  const { next: _, ...rest } = world.record;
  world.record = rest;
  await world.clock.until(() => disk.fillProgress() === null, 20_000);
  expect(counting()).toBe('disk.m0.s0,disk.m1.s0');
});
