// However much users put into a VM's record, HA can restart the VM, and the user can make room again.

import { expect, it, vi } from 'vitest';
import { vmId } from '../../../../src/model/ids.ts';
import { limits } from '../../../../src/model/limits.ts';
import type { Storage } from '../../../../src/storage/api/storage.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { webWithSnapshots } from '../snapshots/web-with-snapshots.ts';
import { SitePair } from '../standby/site-pair.ts';

const sizes = [16_000, 4000, 1000, 250, 60, 15, 1];

/** Writes ever smaller values until none fits, and returns the last error. */
async function fill(write: (key: string, value: string) => Promise<unknown>): Promise<string> {
  let [key, refusal] = [0, null as string | null];
  for (const bytes of sizes) {
    const attempt = () => write(`k${++key}`, 'x'.repeat(bytes)).then(() => null, String);
    do refusal = await attempt();
    while (refusal === null);
  }
  return String(refusal);
}

/** The store itself, which has no limit for metadata. */
const storeOf = (cluster: Cluster) => cluster.machine('host-1').host?.catalog as unknown as Storage;
const idOf = (cluster: Cluster) => vmId(cluster.machine('host-1').manager.vm('web').id);

function fillAsUser(cluster: Cluster, wait = cluster.wait.bind(cluster)): Promise<string> {
  const [store, vm] = [storeOf(cluster), idOf(cluster)];
  return fill((key, value) => wait(store.setMetadata(vm, 'tool', key, value, { writer: 'user' })));
}

async function expectFailover(cluster: Cluster): Promise<void> {
  cluster.machine('host-1').crash();
  await cluster.until(() => cluster.running('web').length === 1, 30_000);
}

it('refuses whatever a user would add to a full record, and restarts the VM', async () => {
  const { cluster, owner, snapshots, done, outcome } = await webWithSnapshots(true);
  const { manager } = owner;
  await done(snapshots().create('web', { name: 'old' }, null));
  const [store, vm] = [storeOf(cluster), idOf(cluster)];
  const refusal = await fillAsUser(cluster);
  const full = 'The record of VM web is full';
  expect(refusal).toContain(full);
  const tags = ['one-more'];
  await expect(cluster.wait(manager.changeVm('web', { tags }))).rejects.toThrow(full);
  expect(await outcome(snapshots().create('web', { name: 'new' }, null))).toContain(full);
  await done(snapshots().remove('web', 'old', null));
  await cluster.wait(manager.changeVm('web', { tags }));
  await fill((key, value) =>
    cluster.wait(store.setMetadata(vm, 'more', key, value, { writer: 'operation' })),
  );
  await expectFailover(cluster);
});

it('restarts a VM whose record an older release has let fill up, and lets the record shrink', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  await cluster.runWeb({ disks: [{ sizeBytes: MiB }] });
  const [store, vm] = [storeOf(cluster), idOf(cluster)];
  const write = (key: string, value: string) =>
    cluster.wait(store.setMetadata(vm, 'tool', key, value));
  const overdraft = vi.spyOn(limits, 'recordOverdraftBytes', 'get').mockReturnValue(0);
  const refusal = await fill(write).finally(() => overdraft.mockRestore());
  expect(refusal).toContain('the limit is 256 KiB');
  const { manager } = cluster.machine('host-2');
  await expectFailover(cluster);
  const change = (value: string | null) =>
    cluster.wait(manager.setMetadata([{ vm: 'web', service: 'other', key: 'k', value }]));
  expect(await change('x')).toMatchObject([{ done: false }]);
  const removal = { vm: 'web', service: 'tool', key: 'k1', value: null };
  expect(await cluster.wait(manager.setMetadata([removal]))).toMatchObject([{ done: true }]);
});

it('lets a disk of a VM with a full record be made optional', async () => {
  const { cluster, owner } = await webWithSnapshots(false);
  await fillAsUser(cluster);
  const { spec } = await cluster.wait(owner.manager.setRequired('web', 'disk1', false));
  expect(spec.disks[1]).toMatchObject({ required: false });
});

it('ends a revert that has to replace a lost layer in a full record', async () => {
  const web = await webWithSnapshots(false, {
    disks: [{ sizeBytes: MiB, policy: { failuresToTolerate: 0, stripes: 1 } }],
    objectHosts: { disk0: ['host-1'] },
  });
  const { cluster } = web;
  // Only this host has room for the layer.
  const lost = cluster.machine('host-2');
  await web.leaveRoom(-MiB);
  lost.disk.capacityBytes *= 2;
  await cluster.run(600);
  await web.create('old');
  await web.leaveRoom(100 * MiB);
  await fillAsUser(cluster);
  lost.crash();
  await cluster.run(4000);
  await expect(web.start()).rejects.toThrow('disk0-s');
  await web.revert('old', true);
  await web.start();
});

it('hands a VM with a full record over to the other site', async () => {
  const pair = await new SitePair().start();
  await fillAsUser(pair.first, (work) => pair.wait(work));
  expect(await pair.wait(pair.first.demote())).toEqual([]);
  expect(await pair.wait(pair.second.promote())).toEqual([]);
  expect(pair.guests).toEqual([0, 1]);
});

it('promotes a standby VM whose record has no room left for operations', async () => {
  const pair = await new SitePair().start();
  expect(await pair.wait(pair.first.demote())).toEqual([]);
  await pair.run(120_000);
  const [store, vm] = [storeOf(pair.second), idOf(pair.second)];
  await fill((key, value) =>
    pair.wait(store.setMetadata(vm, 'tool', key, value, { writer: 'operation' })),
  );
  expect(await pair.wait(pair.second.promote())).toEqual([]);
  expect(pair.guests).toEqual([0, 1]);
});
