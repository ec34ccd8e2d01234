// Adding and changing storages, adopting images, and recovering VMs from their images' metadata.

import { expect, it } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import type { StorageRecoveryBody } from '../../../../src/schema/storage/ceph.ts';
import { vmRequestProblem } from '../../../../src/schema/vm/vm-request-check.ts';
import { cephDefinition } from '../../../../src/simulator/world/ceph/ceph.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

const { conf, pool, user, key } = cephDefinition;
const fast = { name: 'fast', conf, pool, user, key };
const onCeph = { storage: 'fast', sizeBytes: 8 * MiB };
const web = { name: 'web', memoryBytes: 96 * MiB, disks: [onCeph] };

async function started({ hasStorage = true } = {}) {
  const cluster = await Cluster.started({ hosts: 3, ceph: true });
  const { manager } = cluster.machine('host-2');
  if (hasStorage) await cluster.wait(manager.storages.add(fast));
  await cluster.run(1000);
  const recover = async (request: StorageRecoveryBody = {}) =>
    cluster.wait(manager.recoverFromStorage('fast', request, vmRequestProblem));
  return { cluster, manager, ceph: cluster.world.ceph, recover };
}

type Fixture = Awaited<ReturnType<typeof started>>;

function imageOf({ ceph }: Fixture) {
  const [image] = ceph.images.values();
  if (image === undefined) throw new Error('there is no image');
  return image;
}

function copies(fixture: Fixture) {
  const entries = [...imageOf(fixture).metadata].filter(([name]) =>
    name.startsWith('holdfast.vm.'),
  );
  return entries.map(([, text]) => JSON.parse(text));
}

/** Plants the image of a VM of a lost cluster. */
function plant({ ceph }: Fixture, name: string, spec: object) {
  const image = ceph.addImage(name, 8 * MiB);
  const disks = [{ name: 'disk0', storage: 'former', image: name, sizeBytes: 8 * MiB }];
  const base = { name, cpus: 1, memoryBytes: 96 * MiB, boot: 'disk', priority: 'low', disks };
  const copy = { format: 1, cluster: 'lost', protected: true, needs: ['rbd'] };
  image.metadata.set(`holdfast.owner.id-${name}.1`, `VM ${name} of cluster lost`);
  image.metadata.set(
    `holdfast.vm.id-${name}.7`,
    JSON.stringify({ ...copy, spec: { ...base, protected: true, ...spec } }),
  );
  return { image, disks };
}

it('stores a storage only if every host can use it, and never shows its key', async () => {
  const { cluster, manager, ceph } = await started({ hasStorage: false });
  const { storages } = manager;
  ceph.denied = ['blocklist'];
  await expect(cluster.wait(storages.add(fast))).rejects.toThrow('may not blocklist');
  ceph.denied = [];
  ceph.lacksLibrary.add('host-3');
  await expect(cluster.wait(storages.add(fast))).rejects.toThrow(/On host-3: .*librbd/);
  expect(await cluster.wait(storages.list())).toHaveLength(1);

  ceph.lacksLibrary.clear();
  const added = await cluster.wait(storages.add({ ...fast, conf: `${conf}plugin dir = /tmp\n` }));
  expect(added).toMatchObject({ state: 'ok', conf, ignoredOptions: ['plugin_dir'] });
  const wrong = { key: key.replace('b2x', 'b3x') };
  await expect(cluster.wait(storages.change('fast', wrong))).rejects.toThrow('was not changed');
  await cluster.wait(storages.setDefault('fast'));
  await cluster.run(1000);
  await cluster.wait(manager.createVm({ ...web, disks: [{ sizeBytes: 8 * MiB }] }));
  await expect(cluster.wait(storages.remove('fast'))).rejects.toThrow('has disks of VM web');
  const shown = [added, await cluster.wait(storages.list()), manager.status(), manager.events()];
  expect(JSON.stringify([shown, cluster.log])).not.toContain(key);
});

it('keeps the namespace of a storage, and gives each namespace to one storage', async () => {
  const { cluster, manager, ceph } = await started();
  const { storages } = manager;
  const add = (name: string, namespace: string) =>
    cluster.wait(storages.add({ ...fast, name, namespace }));
  for (const namespace of ['', 'a/b', 'a b', '*'])
    await expect(add('blue', namespace)).rejects.toThrow('namespace: expected a name');
  await expect(add('blue', 'blue')).rejects.toThrow('no namespace blue');
  ceph.namespaces.add('blue');
  await add('blue', 'blue');
  await expect(add('twin', 'blue')).rejects.toThrow('Storage blue has namespace blue of pool');
  ceph.users.add('second');
  await cluster.wait(storages.change('blue', { user: 'second' }));
  await cluster.run(1000);
  const shown = await cluster.wait(cluster.machine('host-3').manager.storages.show('blue'));
  expect(shown).toMatchObject({ user: 'second', namespace: 'blue' });
});

it('serves new images for an import, and removes them if it is aborted', async () => {
  const { cluster, manager, ceph } = await started();
  const work = await cluster.wait(manager.importVm(web));
  expect([work.disks.map(({ name }) => name), ceph.images.size]).toEqual([['disk0'], 1]);
  work.abort(new HoldfastError('stopped', 'cancelled'));
  await expect(cluster.wait(work.done)).rejects.toThrow('cancelled');
  expect(ceph.images.size).toBe(0);
  const second = await cluster.wait(manager.importVm(web));
  second.finish();
  await cluster.wait(second.done);
  expect(await cluster.wait(manager.startVm('web', {}))).toMatchObject({ power: 'running' });
});

it('adopts an image that nobody owns, and releases it with its VM', async () => {
  const fixture = await started();
  const { cluster, manager, ceph } = fixture;
  const { metadata } = ceph.addImage('old', 8 * MiB);
  plant(fixture, 'taken', {});
  const adopt = (image: string) =>
    cluster.wait(manager.createVm({ ...web, disks: [{ storage: 'fast', image }] }));
  await expect(adopt('taken')).rejects.toThrow('belongs to VM taken of cluster lost');
  await adopt('old');
  await cluster.run(5000);
  expect([...metadata.keys()].map((key) => key.split('.')[1])).toEqual(['image', 'owner', 'vm']);
  await cluster.wait(manager.removeVm('web'));
  expect([ceph.images.has('old'), metadata.size]).toEqual([true, 0]);
});

it('keeps the newest definition in the image, although an older write arrives late', async () => {
  const fixture = await started();
  const { cluster, manager, ceph } = fixture;
  await cluster.wait(manager.createVm(web));
  await cluster.wait(manager.startVm('web', {}));
  await cluster.run(5000);
  expect(copies(fixture)).toMatchObject([{ protected: true, spec: { cpus: 1 } }]);
  ceph.delaysMs.set('setMetadata', 50_000);
  await cluster.wait(manager.changeVm('web', { cpus: 2 }));
  await cluster.run(3000);
  ceph.delaysMs.clear();
  await cluster.wait(manager.changeVm('web', { cpus: 3 }));
  await cluster.until(() => copies(fixture).some(({ spec }) => spec.cpus === 2), 60_000, 500);
  const revisions = [...imageOf(fixture).metadata]
    .filter(([name]) => name.startsWith('holdfast.vm.'))
    .map(([name, text]) => [Number(name.split('.')[3]), JSON.parse(text).spec.cpus] as const);
  expect(revisions.sort(([a], [b]) => b - a).map(([, cpus]) => cpus)).toEqual([3, 2]);
});

it('recovers what is valid, and fences the former clients', async () => {
  const fixture = await started();
  const { cluster, manager, ceph, recover } = fixture;
  const good = plant(fixture, 'good', { cpus: 2, cloudInit: {} });
  good.image.metadata.set('holdfast.client.id-good.3.10.9.9.9:0/77', '1');
  plant(fixture, 'invalid', { cpus: 'many' });
  plant(fixture, 'garbage', { disks: 5 });
  plant(fixture, 'thief', { disks: good.disks });
  const own = { ...good.disks[0], image: 'mixed' };
  plant(fixture, 'mixed', { disks: [own, { name: 'disk1', path: '/dev/sda' }] });

  const dry = await recover({ dryRun: true });
  expect(dry.skipped).toEqual([{ image: 'garbage', reason: 'its VM definition is damaged' }]);
  expect(dry.vms.map(({ name, outcome, refusal }) => [name, refusal ?? outcome])).toEqual([
    ['good', 'recoverable'],
    ['invalid', expect.stringContaining('`cpus`')],
    ['mixed', expect.stringContaining('--accept-data-loss')],
    ['thief', 'none of its disks is left'],
  ]);
  expect([manager.vms(), good.image.metadata.size]).toEqual([[], 3]);

  await recover({ acceptDataLoss: true });
  expect(ceph.calls.filter(({ call }) => call === 'fence')).toHaveLength(1);
  expect(manager.vms().map(({ name, spec }) => [name, spec.disks])).toEqual([
    ['good', [{ ...good.disks[0], storage: 'fast' }]],
    ['mixed', [{ ...own, storage: 'fast' }]],
  ]);
  expect(manager.vm('good').spec.cloudInit).toEqual({ instanceId: 'holdfast-id-good' });
  await cluster.run(5000);
  expect((await recover({ vms: ['good'] })).vms).toMatchObject([{ outcome: 'present' }]);
});

it('refuses an image in use, and neither starts nor deletes one that was taken over', async () => {
  const fixture = await started();
  const { cluster, manager, ceph, recover } = fixture;
  await cluster.wait(manager.createVm(web));
  await cluster.wait(manager.startVm('web', {}));
  await cluster.run(5000);
  const { metadata } = imageOf(fixture);
  expect([...metadata.keys()].filter((name) => name.includes('.client.'))).toHaveLength(1);
  metadata.set('holdfast.vm.other.1', JSON.stringify(copies(fixture)[0]));
  metadata.set('holdfast.owner.other.2', 'VM web of cluster new');
  expect((await recover()).vms).toMatchObject([{ refusal: expect.stringContaining('is in use') }]);

  await cluster.wait(manager.stopVm('web', { force: true }));
  await expect(cluster.wait(manager.startVm('web', {}))).rejects.toThrow(
    'now belongs to VM web of cluster new',
  );
  await cluster.run(1000);
  await cluster.wait(manager.removeVm('web'));
  expect(ceph.images.size).toBe(1);
  expect([...metadata.keys()].sort()).toEqual(['holdfast.owner.other.2', 'holdfast.vm.other.1']);
});

it('does not start a VM that was being reverted, and starts one that has only lost an ISO image', async () => {
  const fixture = await started();
  plant(fixture, 'half', { snapshots: [{ state: 'reverting' }] });
  const disks = [
    { name: 'disk2', storage: 'former', image: 'whole' },
    { name: 'disk3', scratch: true, sizeBytes: MiB },
    { name: 'cdrom', media: 'cdrom' },
  ];
  plant(fixture, 'whole', { disks, bootOrder: ['cdrom', 'disk2'] });
  const [half, whole] = (await fixture.recover({ start: true })).vms;
  expect([half.started, half.notes[0]]).toEqual([
    false,
    expect.stringContaining('a revert was in progress'),
  ]);
  expect(whole).toMatchObject({ refusal: null, started: true, notes: [] });
});

it('recovers a VM without a scratch disk that fits on no host', async () => {
  const fixture = await started();
  const scratch = { name: 'disk1', scratch: true, sizeBytes: 2 ** 40 };
  plant(fixture, 'web', { disks: [{ name: 'disk0', storage: 'former', image: 'web' }, scratch] });
  expect((await fixture.recover()).vms).toMatchObject([
    { outcome: 'recovered', notes: [expect.stringContaining('no scratch disks')] },
  ]);
});

it('recovers a linked disk as linked', async () => {
  const fixture = await started();
  const { image, disks } = plant(fixture, 'child', {});
  const key = 'holdfast.vm.id-child.7';
  const copy = JSON.parse(image.metadata.get(key) ?? '');
  copy.spec.disks = [{ ...disks[0], linkDepth: 2 }];
  image.metadata.set(key, JSON.stringify(copy));
  await fixture.recover({ acceptDataLoss: true });
  expect(fixture.manager.vm('child').spec.disks).toMatchObject([{ linkDepth: 2 }]);
});
