// Linked clones of a QEMU guest and of a library image on a real Ceph, through the command line. The guest counts on its first
// disk, and each boot reports the number that it finds there. The second disk has random data that no guest writes.

import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { readReports } from '../../../src/cli/demo/guest-reports.ts';
import { holdfast, run } from '../../../src/lab/program.ts';
import { type RbdDisk } from '../../../src/model/vm/rbd-disk.ts';
import { cephLab, eventually } from '../../e2e/support/ceph-lab.ts';

const MiB = 2 ** 20;
const lab = cephLab('qemu');
const content = Buffer.concat([randomBytes(5 * MiB), Buffer.alloc(8 * MiB), randomBytes(3 * MiB)]);
const fromLibrary = 'from=image:data,storage=ceph';
let folder = '';
let exports = 0;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ceph-clones-'));
});
afterAll(() => rm(folder, { recursive: true, force: true }));

const cli = (...args: string[]): Promise<string> =>
  run([process.execPath, holdfast, '--socket', lab().cluster.host('h1').socket, ...args]);

const idOf = async (name: string) => (await lab().cluster.client.vm(name)).id;
const diskOf = async (name: string, index: number) =>
  (await lab().cluster.client.vm(name)).spec.disks[index] as RbdDisk;

async function counter(name: string): Promise<number> {
  const id = await idOf(name);
  return lab().lastWrote(id, await lab().writes(id));
}

/** What the record and Ceph say. */
async function link(name: string, index: number) {
  const { image, linkDepth } = await diskOf(name, index);
  return [linkDepth, (await lab().provider.describe(image)).isLinked];
}

async function expectBootedAt(name: string, least: number, most: number): Promise<void> {
  const id = await idOf(name);
  const host = lab().cluster.host(await lab().writes(id));
  const { reads, damage } = await readReports([host.runDir], id);
  expect(damage).toEqual([]);
  expect(reads.at(-1)).toBeGreaterThanOrEqual(least);
  expect(reads.at(-1)).toBeLessThanOrEqual(most);
}

/** The disk of a stopped VM has the library image's content, followed by zeros. */
async function expectContent(disk: string, sizeBytes = content.length): Promise<void> {
  const file = join(folder, `export-${exports++}.raw`);
  await cli('disk', 'export', disk, file);
  expect((await readFile(file)).equals(Buffer.concat([content], sizeBytes))).toBe(true);
}

async function remove(name: string): Promise<void> {
  if ((await lab().cluster.client.vm(name)).power !== 'off')
    await cli('vm', 'stop', name, '--force');
  await cli('vm', 'remove', '--purge', name);
}

it('links larger disks of two VMs at once to one base, and they outlive the library image', async () => {
  await writeFile(join(folder, 'data.raw'), content);
  await cli('image', 'add', 'data', '--from', join(folder, 'data.raw'));
  const body = { memoryBytes: 96 * MiB, boot: 'counter' } as const;
  const disks = [
    { sizeBytes: 16 * MiB, storage: 'ceph' },
    { sizeBytes: 24 * MiB, storage: 'ceph', from: 'image:data' },
  ];
  await Promise.all(
    Object.entries({ web: 'h2', other: 'h3' }).map(([name, host]) =>
      lab()
        .cluster.host(host)
        .client.call('POST /v1/vms', { body: { ...body, name, disks } }),
    ),
  );
  await cli('disk', 'add', 'other', fromLibrary);
  await cli('disk', 'add', 'other', `${fromLibrary},full=yes`);
  expect((await lab().provider.list()).filter((name) => name.includes('-base-'))).toHaveLength(1);
  expect([await link('web', 1), await link('other', 2), await link('other', 3)]).toEqual([
    [1, true],
    [1, true],
    [undefined, false],
  ]);
  await cli('image', 'remove', 'data');
  await expectContent('web/disk1', 24 * MiB);
  await expectContent('other/disk2');
  await remove('other');
});

it('links a clone to the running guest, which can be restarted beside it', async () => {
  await cli('vm', 'start', 'web');
  const least = await counter('web');
  expect(await cli('vm', 'clone', 'web', 'child', '--start')).toContain('as linked VM child');
  await expectBootedAt('child', least, await counter('web'));
  expect([await link('child', 0), await link('child', 1)]).toEqual([
    [1, true],
    [2, true],
  ]);
  expect(await cli('vm', 'show', 'child')).toContain('(linked)');
  expect(await lab().provider.snapshots((await diskOf('web', 0)).image)).toEqual([]);
  await cli('vm', 'stop', 'web', '--force');
  await cli('vm', 'start', 'web');
  await counter('web');
});

it('keeps a clone of a snapshot when its parent is reverted and removed', async () => {
  const least = await counter('web');
  await cli('snapshot', 'create', 'web', 's');
  const most = await counter('web');
  await cli('vm', 'clone', 'web', 'then', '--snapshot', 's');
  await cli('snapshot', 'revert', 'web', 's', '--yes');
  await expectBootedAt('web', least, most);
  await remove('web');
  await cli('vm', 'start', 'then');
  await expectBootedAt('then', least, most);
  await remove('then');
});

it('migrates, grows, reverts and backs up a child whose parent is gone', async () => {
  const least = await counter('child');
  await cli('snapshot', 'create', 'child', 's');
  const most = await counter('child');
  await cli('vm', 'migrate', 'child');
  await cli('disk', 'resize', 'child/disk1', '+8MiB');
  await cli('snapshot', 'revert', 'child', 's', '--yes');
  await expectBootedAt('child', least, most);
  const repository = join(folder, 'repository');
  await cli('backup', 'create', 'child', '--to', repository);
  const [backup] = JSON.parse(await cli('backup', 'list', '--from', repository, '-o', 'json'));
  await cli('backup', 'restore', backup.id, '--from', repository, '--as', 'restored');
  expect(await link('restored', 1)).toEqual([undefined, false]);
  await expectContent('restored/disk1', 24 * MiB);
  await remove('restored');
});

it('moves the data of all ancestors into the built-in store', async () => {
  await cli('vm', 'clone', 'child', 'moved');
  expect(await link('moved', 1)).toEqual([3, true]);
  await cli('disk', 'move', 'moved/disk1', '--to', 'builtin');
  await expectContent('moved/disk1', 24 * MiB);
  await remove('moved');
});

it('flattens the disks of the running guest and Ceph deletes the ancestors with their older snapshot', async () => {
  const { ceph, provider } = lab();
  const trash = async () => JSON.parse(await ceph.rbd('trash', 'ls', '--all', '--format', 'json'));
  expect(await trash()).toHaveLength(3);
  for (const index of [0, 1]) {
    expect(await cli('disk', 'flatten', `child/disk${index}`)).toContain('Flattened');
    expect(await link('child', index)).toEqual([undefined, false]);
  }
  await counter('child');
  expect(await trash()).toHaveLength(3);
  await cli('vm', 'stop', 'child', '--force');
  await cli('snapshot', 'revert', 'child', 's', '--yes');
  await cli('snapshot', 'remove', 'child', 's', '--purge');
  await eventually(async () => expect(await trash()).toEqual([]));
  await expectContent('child/disk1', 24 * MiB);

  await cli('vm', 'clone', 'child', 'stopped');
  await remove('child');
  await cli('disk', 'flatten', 'stopped/disk1');
  await expectContent('stopped/disk1', 24 * MiB);
  await remove('stopped');
  expect([await provider.list(), await trash()]).toEqual([[], []]);
});

it.each(['Holdfast', 'rbd'])(
  'changes nothing for the readers below a flattened clone that %s has made',
  async (maker) => {
    const { ceph, provider } = lab();
    const data = content.subarray(0, MiB);
    await provider.create('gold', content.length);
    const gold = await provider.open('gold', { readOnly: false });
    await gold.write(0, data);
    await gold.createSnapshot('s');
    // `rbd` gives a clone the feature deep-flatten.
    if (maker === 'Holdfast') await provider.clone('gold', 's', 'template');
    else await ceph.rbd('clone', '--rbd-default-clone-format=2', 'gold@s', `${ceph.pool}/template`);
    await provider.removeSnapshot('gold', 's');
    const template = await provider.open('template', { readOnly: false });
    await template.createSnapshot('s');
    await provider.clone('template', 's', 'db');
    const guest = await provider.open('db', { readOnly: false });
    const backup = await provider.open('template', { readOnly: true, snapshot: 's' });
    await provider.removeSnapshot('template', 's');

    // The owner of the exclusive lock does the work, as a running guest would.
    const flattener = await provider.open('template', { readOnly: false });
    await flattener.flatten(() => undefined);
    await gold.write(0, Buffer.alloc(MiB, 'G'));
    expect((await provider.describe('template')).isLinked).toBe(false);
    expect((await provider.describe('gold')).snapshotCount).toBe(1);
    for (const reader of [guest, backup]) expect(data.equals(await reader.read(0, MiB))).toBe(true);

    for (const image of [guest, backup, flattener, template, gold]) await image.close();
    await provider.remove('db');
    expect((await provider.describe('gold')).snapshotCount).toBe(0);
    for (const name of ['template', 'gold']) await provider.remove(name);
  },
);

it('exports a running guest as an OVA, through another host', async () => {
  const [image, ova] = [join(folder, 'ova.raw'), join(folder, 'out.ova')];
  await writeFile(image, content);
  const disks = ['--disk', 'size=16MiB,storage=ceph', '--disk', `from=${image},storage=ceph`];
  await cli('vm', 'create', 'out', '--memory', '96MiB', '--boot', 'counter', ...disks);
  await cli('vm', 'start', 'out', '--on', 'h2');
  const least = await counter('out');
  await cli('vm', 'export', 'out', '--ova', ova);
  const most = await counter('out');
  await remove('out');
  await cli('vm', 'import', ova, '--name', 'in', '--disk-bus', 'virtio');
  await expectContent('in/disk1');
  await cli('vm', 'set', 'in', '--boot', 'counter');
  await cli('vm', 'start', 'in');
  await expectBootedAt('in', least - 1, most + 1);
  await remove('in');
});
