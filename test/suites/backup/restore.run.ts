// The ways to get data back, on a real daemon: over a VM's disks, around damage, for all VMs, and into image files.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { RealCluster } from '../../e2e/support/real-cluster.ts';

const cluster = new RealCluster();
afterAll(() => cluster.end());

const ask = (...args: string[]) => cluster.ask('host-1', ...args);
const file = (name: string) => join(cluster.folder, name);
const from = ['--from', file('repository')];
const expectSame = (a: string, b: string) =>
  expect(String(execFileSync('qemu-img', ['compare', file(a), file(b)]))).toContain('identical');

async function expectDisk(disk: string, image: string): Promise<void> {
  await ask('disk', 'export', disk, file('exported.raw'), '--force');
  expectSame('exported.raw', image);
}

it('replaces, exports and salvages', async () => {
  await cluster.start(1);
  for (const name of ['a.raw', 'b.raw', 'c.raw']) writeFileSync(file(name), randomBytes(2 ** 21));
  const create = (name: string, images: string[], ...more: string[]) =>
    ask(
      'vm',
      'create',
      name,
      '--memory',
      '96MiB',
      '--policy',
      'single',
      ...more,
      ...images.flatMap((one) => ['--disk', `from=${file(one)}`]),
    );
  await create('db', ['a.raw', 'b.raw'], '--firmware', 'uefi');
  await ask('backup', 'create', 'db', '--to', file('repository'));
  const [id] = readdirSync(file('repository/backups')) as [string];

  await create('other', ['c.raw']);
  await ask('snapshot', 'create', 'other', 'one');
  await ask('backup', 'restore', id, ...from, '--replace', 'other', '--remove-snapshots');
  await expectDisk('other/disk0', 'a.raw');
  await expectDisk('other/disk1', 'b.raw');
  expect((await cluster.api('host-1').vm('other')).spec.firmware).toBe('uefi');

  for (const name of ['out.raw', 'out.qcow2', 'out.vmdk', 'out.vhdx', 'out.vdi']) {
    await ask('backup', 'export', 'db', file(name), '--disk', 'disk1', ...from);
    expectSame(name, 'b.raw');
  }

  const pack = file(`repository/packs/${readdirSync(file('repository/packs'))[0]}`);
  writeFileSync(pack, readFileSync(pack).fill(0, 100, 108));
  writeFileSync(file('a.raw'), readFileSync(file('a.raw')).fill(0, 0, 2 ** 16));
  const exporting = ['backup', 'export', id, file('damaged.raw'), '--disk', 'disk0', ...from];
  await expect(ask(...exporting)).rejects.toThrow('--salvage');
  expect(readdirSync(cluster.folder).filter((name) => /damaged|partial/.test(name))).toEqual([]);
  const lost = { ranges: [{ disk: 'disk0', offsetBytes: 0, lengthBytes: 2 ** 16 }] };
  expect(await cluster.json('host-1', ...exporting, '--salvage')).toMatchObject({ lost });
  expectSame('damaged.raw', 'a.raw');
  await ask('vm', 'remove', 'db');
  await ask('backup', 'restore', '--all', '--salvage', ...from);
  await expectDisk('db/disk0', 'a.raw');
});
