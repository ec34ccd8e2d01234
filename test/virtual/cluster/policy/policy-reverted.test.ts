// A policy is lowered by mistake and set back, while the step that it asked for is under way. The disk is as its policy
// says then, so it must not lose a copy any more.

import { beforeEach, expect, it } from 'vitest';
import type { StoragePolicy } from '../../../../src/model/policy.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

const single: StoragePolicy = { failuresToTolerate: 0, stripes: 1 };
let cluster: Cluster;

const manager = () => cluster.machine('host-1').manager;
const disk = () => manager().object('web/disk0');
const setPolicy = (policy: StoragePolicy) =>
  cluster.wait(manager().setDiskPolicy('web', 'disk0', policy));

beforeEach(async () => {
  cluster = await Cluster.started({ hosts: 4 });
  await cluster.runWeb({ disks: [{ sizeBytes: 8 * MiB }] });
});

async function keepsItsCopiesOnceSetTo(policy: StoragePolicy): Promise<void> {
  const { inSync } = disk();
  expect(inSync.join()).toMatch(/\.m0\.s0,.*\.m1\.s0$/);
  await setPolicy(policy);
  for (let look = 0; look < 100; look += 1) {
    expect(disk().inSync).toEqual(inSync);
    await cluster.run(100);
  }
}

it('keeps a copy that was to go, though the others were just asked whether they are there', async () => {
  const { policy, components } = disk();
  const other = components.find(({ host }) => host !== 'host-1')?.host as string;
  cluster.machine(other).disk.slowerByMs = 350;
  await setPolicy(single);
  await cluster.run(2000);
  await keepsItsCopiesOnceSetTo(policy);
});

it('keeps its tree, though another one with fewer copies is about to take its place', async () => {
  const { policy } = disk();
  for (const machine of cluster.machines) machine.disk.slowerByMs = 20;
  await setPolicy({ ...single, stripes: 2 });
  await cluster.until(() => disk().next.length > 0, 10_000);
  await cluster.run(500);
  await keepsItsCopiesOnceSetTo(policy);
});
