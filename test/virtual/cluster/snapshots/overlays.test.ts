// Overlays in a cluster: which disks get them, and what lost blocks of one do.

import { expect, it } from 'vitest';
import { thisBuild } from '../../../../src/model/feature-level.ts';
import { placeOf } from '../../../../src/model/storage/overlay-layout.ts';
import { install } from '../../../support/upgrades.ts';
import { MiB, webWithSnapshots } from './web-with-snapshots.ts';

type Web = Awaited<ReturnType<typeof webWithSnapshots>>;

const kinds = (web: Web) =>
  web
    .other()
    .vm('web')
    .spec.disks.filter(({ media }) => media === 'layer')
    .map(({ of, overlay }) => `${of} ${overlay ? 'overlay' : 'qcow2'}`);

it('gives a disk qcow2 layers until the upgrade is finished, and until the last of them is merged', async () => {
  const web = await webWithSnapshots(true, { disks: [{ sizeBytes: MiB }] }, undefined, {
    isLastRelease: true,
  });
  const { cluster } = web;
  await web.create('old');
  for (const { name } of cluster.machines) await install(cluster, name, thisBuild);
  await cluster.wait(web.other().upgrade.finish());
  await web.done(web.owner.manager.addDisk('web', { sizeBytes: MiB }, null));
  await web.create('both');
  expect(kinds(web)).toEqual(['disk0 qcow2', 'disk0 qcow2', 'disk1 overlay']);
  await web.writes();
  await web.revert('both', true);
  await web.writes();
  for (const name of ['old', 'both']) await web.remove(name);
  await web.create('new');
  expect(kinds(web)).toEqual(['disk0 overlay', 'disk1 overlay']);
  await web.writes();
});

it('keeps a striped chain through a growth, a restart of the daemon and its merges, in workers', async () => {
  const policy = { failuresToTolerate: 1, stripes: 2 };
  const web = await webWithSnapshots(true, { disks: [{ sizeBytes: 4 * MiB, policy }] }, undefined, {
    workers: [3, 2, 0],
  });
  const { cluster, owner } = web;
  for (const name of ['a', 'b', 'c']) {
    await web.create(name);
    await web.writes();
  }
  await web.done(owner.manager.resizeDisk('web', 'disk0', { addBytes: 200 * MiB }, null));
  owner.killDaemon();
  await owner.boot();
  await web.writes();
  for (const name of ['c', 'a', 'b']) await web.remove(name);
  await web.writes();
  expect([web.objects(), web.disks(), cluster.boots('web')]).toEqual([
    ['disk0'],
    { disk0: 204 },
    1,
  ]);
  await web.stop();
  await web.start();
});

/** The VM is off. All replicas of its overlay have lost block 0, of which the base has older content. */
async function withLostBlock() {
  const web = await webWithSnapshots(true, { disks: [{ sizeBytes: MiB }] });
  const { cluster, other } = web;
  await cluster.run(20_000);
  await web.create('a');
  await cluster.run(20_000); // the guest overwrites all of its blocks
  await web.stop();
  await cluster.run(15_000);
  const layer = other().vm('web').objects.at(-1);
  for (const { host, component } of layer.components) {
    const file = cluster.machine(host).disk.files.get(`components/${component}.data`);
    for (const image of [file.content, file.durable]) image.discard(placeOf(0), 4096);
  }
  /** The blocks with data in the object `disk0` of a VM. */
  const usedBlocks = (vm: string, on = cluster.machine(layer.components[0].host)) => {
    const { components } = on.manager.vm(vm).objects.find(({ name }) => name === 'disk0');
    const { component } = components.find(({ host }) => host === on.name);
    const bytes = on.disk.bytesOf(`components/${component}.data`);
    const all = Array.from({ length: MiB / 4096 }, (_, block) => block);
    return all.filter((block) => bytes.subarray(block * 4096, (block + 1) * 4096).some(Boolean));
  };
  const [lost, ...kept] = usedBlocks('web');
  expect([lost, kept.length]).toEqual([0, 3]);
  return { ...web, layer, usedBlocks, kept };
}

it('reports a lost block at its place in the guest, and has zeros there once it is accepted', async () => {
  const web = await withLostBlock();
  const { cluster, other, layer } = web;
  expect(await web.outcome(web.snapshots().remove('web', 'a', null))).toContain('removed later');
  await cluster.until(() => other().vm('web').unreadable !== undefined, 5000);
  expect(other().object(`web/${layer.name}`).unreadableInGuest).toMatchObject({
    disk: 'disk0',
    ranges: [{ offset: 0, length: 4096 }],
  });
  await cluster.wait(other().acceptBlocks('web', layer.name, layer.components[0].host));
  await cluster.until(() => web.listed().length === 0, 120_000);
  expect(web.usedBlocks('web')).toEqual(web.kept);
});

it('recovers a lost block as zeros, and not as the older data', async () => {
  const web = await withLostBlock();
  const { cluster, layer } = web;
  const last = cluster.machine(layer.components[0].host);
  for (const machine of cluster.machines) if (machine !== last) machine.crash();
  await cluster.run(8000);
  await cluster.wait(last.manager.recoverVm('web', { name: 'copy', acceptDataLoss: true }));
  expect(web.usedBlocks('copy')).toEqual(web.kept);
});
