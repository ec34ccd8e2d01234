// Images are examined with the real qemu-img before anything is created.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, expect, it } from 'vitest';
import { planImport } from '../../../src/cli/images/import.ts';
import { diskArguments } from '../../../src/cli/values/disk-argument.ts';
import { inspectDiskImage, inspectIso } from '../../../src/platform/images/inspect.ts';

const MiB = 2 ** 20;
const folder = mkdtempSync(join(tmpdir(), 'hf-images-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

const run = (program: string, ...args: string[]) =>
  execFileSync(program, args, { cwd: folder, stdio: 'pipe' });

function file(name: string, content: string | Uint8Array): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

function converted(name: string, format: string, ...options: string[]): string {
  run('qemu-img', 'convert', '-O', format, ...options, data, name);
  return join(folder, name);
}

function cutShort(path: string, lostBytes: number): string {
  truncateSync(path, statSync(path).size - lostBytes);
  return path;
}

function iso(name: string): string {
  run('xorriso', '-as', 'mkisofs', '-o', name, data);
  return join(folder, name);
}

const data = file('data.raw', randomBytes(4 * MiB).toString('hex'));

it.each(['qcow2', 'vmdk', 'vhdx', 'vdi'])('recognises %s by its content', async (format) => {
  const path = converted(`whole,${format} x.img`, format);
  expect(await inspectDiskImage(path)).toEqual({ path, format, sizeBytes: 8 * MiB });
});

it.each([
  ['qcow2', 'qcow2', []],
  ['compressed qcow2', 'qcow2', ['-c']],
  ['vmdk', 'vmdk', []],
  ['stream-optimised vmdk', 'vmdk', ['-o', 'subformat=streamOptimized']],
  ['vhdx', 'vhdx', []],
  ['vdi', 'vdi', []],
])('refuses a truncated %s image', async (name, format, options) => {
  const path = converted(`cut ${name}.${format}`, format, ...options);
  expect((await inspectDiskImage(path)).format).toBe(format);
  cutShort(path, name.startsWith('compressed') ? 2048 : 2 * MiB);
  await expect(inspectDiskImage(path)).rejects.toThrow(/truncated|incomplete/);
});

it('takes a VMDK with its extents beside it, if they are whole', async () => {
  const path = converted('esx.vmdk', 'vmdk', '-o', 'subformat=monolithicFlat');
  expect((await inspectDiskImage(path)).sizeBytes).toBe(8 * MiB);
  cutShort(join(folder, 'esx-flat.vmdk'), MiB);
  await expect(inspectDiskImage(path)).rejects.toThrow('esx-flat.vmdk is truncated');
});

it('refuses images that take data from other files', async () => {
  run('qemu-img', 'create', '-f', 'qcow2', '-b', data, '-F', 'raw', 'top.qcow2');
  await expect(inspectDiskImage(join(folder, 'top.qcow2'))).rejects.toThrow('the backing file');
  run('qemu-img', 'create', '-f', 'qcow2', '-o', `data_file=${folder}/far`, 'split.qcow2', '1M');
  await expect(inspectDiskImage(join(folder, 'split.qcow2'))).rejects.toThrow('the data file');
  mkdirSync(join(folder, 'other'));
  const head = '# Disk DescriptorFile\nversion=1\nCID=1\nparentCID=ffffffff\n';
  const far = file(
    'other/far.vmdk',
    `${head}createType="monolithicFlat"\nRW 16384 FLAT "${data}" 0\n`,
  );
  await expect(inspectDiskImage(far)).rejects.toThrow('the data file');
});

it('refuses a raw disk that ends before its last partition does', async () => {
  const disk = Buffer.alloc(MiB);
  disk[446 + 4] = 0x83;
  disk.writeUInt32LE(2048, 446 + 8);
  disk.writeUInt32LE(4096, 446 + 12);
  disk.writeUInt16BE(0x55aa, 510);
  const path = file('partitioned', disk);
  await expect(inspectDiskImage(path)).rejects.toThrow('is truncated');
  truncateSync(path, 3 * MiB);
  expect((await inspectDiskImage(path)).format).toBe('raw');
});

it.each([
  ['nothing.qcow2', null, 'there is no such file'],
  ['empty.img', '', 'it is empty'],
  ['page.qcow2', '<html>404</html>', 'is an HTML page'],
  ['text.qcow2', 'Not found', 'is named like a qcow2 image'],
  ['text.img', 'Not found', 'is not an image of a known format'],
  ['disk.img.gz', gzipSync('disk'), 'is an archive (gzip)'],
])('refuses %s', async (name, content, refusal) => {
  const path = content === null ? join(folder, name) : file(name, content);
  await expect(inspectDiskImage(path)).rejects.toThrow(refusal);
});

it('does not interpret a raw disk whose guest wrote a qcow2 header', async () => {
  const path = join(folder, 'guest.raw');
  copyFileSync(converted('inner.qcow2', 'qcow2'), path);
  await expect(inspectDiskImage(path)).rejects.toThrow('has a qcow2 header');
  expect((await inspectDiskImage(path, 'raw')).sizeBytes).toBe(statSync(path).size);
});

it('tells ISO images from disks', async () => {
  const path = iso('installer.iso');
  expect((await inspectIso(path)).sizeBytes).toBe(statSync(path).size);
  await expect(inspectDiskImage(path)).rejects.toThrow('is an ISO image, not a disk image');
  await expect(inspectIso(data)).rejects.toThrow('is not an ISO image');
  await expect(inspectIso(cutShort(path, MiB))).rejects.toThrow('is truncated');
});

it('sizes a disk by its image, and refuses a size that is smaller', async () => {
  const plan = (disk: string) =>
    planImport({ name: 'a', memoryBytes: 1, disks: diskArguments(disk) });
  file('a,b.raw', Buffer.alloc(MiB + 512));
  expect((await plan(`from=${data},size=1GiB`)).body.disks).toEqual([{ sizeBytes: 2 ** 30 }]);
  expect((await plan(`from=${folder}/a,b.raw,policy=single`)).body.disks).toEqual([
    { sizeBytes: MiB + 4096, policy: 'single' },
  ]);
  await expect(plan(`size=4MiB,from=${data}`)).rejects.toThrow('does not fit into size=4MiB');
});
