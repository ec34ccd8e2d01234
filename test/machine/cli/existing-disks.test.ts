import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { beforeEach, expect, it, vi } from 'vitest';
import { assertFormats, assertUnused } from '../../../src/cli/create/existing-disks.ts';
import { patiently } from '../patience.ts';
import { testFolder } from './run-cli.ts';

let folder: string;
beforeEach(() => {
  folder = testFolder();
});

it('an image is not taken for another format than it has, unless its user says so', async () => {
  const path = join(folder, 'cloud.img');
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', path, '1M']);
  await expect(assertFormats([{ path }])).rejects.toThrow('contains a qcow2 image');
  await assertFormats([
    { path, format: 'raw' },
    { path: join(folder, 'elsewhere') },
    { sizeBytes: 4096 },
  ]);
  writeFileSync(path, 'raw');
  await assertFormats([{ path }]);
});

it.each([
  ['vmdk', 'VMDK', []],
  ['vmdk', 'VMDK', ['-o', 'subformat=monolithicFlat']],
  ['vhdx', 'VHDX', []],
  ['vdi', 'VDI', []],
  ['vpc', 'VHD', []],
  ['qed', 'QED', []],
  ['qcow', 'qcow', []],
])(
  'a %s image is refused whatever its name, unless its user calls it raw',
  async (format, name, options) => {
    const path = join(folder, 'disk.img');
    execFileSync('qemu-img', ['create', '-q', '-f', format, ...options, path, '1M']);
    await expect(assertFormats([{ path }])).rejects.toThrow(`is a ${name} image`);
    await expect(assertFormats([{ path, format: 'qcow2' }])).rejects.toThrow(`is a ${name} image`);
    await assertFormats([{ path, format: 'raw' }]);
  },
);

it('a compressed image is refused, a raw file with the name of an image is not', async () => {
  const path = join(folder, 'web-flat.vmdk');
  writeFileSync(path, gzipSync('raw'));
  await expect(assertFormats([{ path }])).rejects.toThrow('is an archive (gzip)');
  writeFileSync(path, 'raw');
  await assertFormats([{ path }]);
});

it.each([
  ['a backing file', ['-b', '/etc/passwd', '-F', 'raw']],
  ['a data file', ['-o', 'data_file=data.raw']],
])('an image that takes data from %s is refused', async (_, options) => {
  const path = join(folder, 'theirs.qcow2');
  execFileSync('qemu-img', ['create', '-q', '-f', 'qcow2', ...options, path, '1M'], {
    cwd: folder,
  });
  await expect(assertFormats([{ path }])).rejects.toThrow(
    'has a backing file or an external data file',
  );
});

it('a disk that another VM has is not used', async () => {
  const path = join(folder, 'old.raw');
  writeFileSync(path, Buffer.alloc(65_536));
  const disk = `driver=raw,node-name=a,file.driver=file,file.filename=${path}`;
  const other = spawn('qemu-system-x86_64', [
    ...['-M', 'q35', '-S', '-display', 'none', '-qmp', 'stdio'],
    ...['-blockdev', disk, '-device', 'virtio-blk-pci,drive=a'],
  ]);
  await once(other.stdout, 'data');
  await vi.waitFor(
    () => expect(assertUnused([path])).rejects.toMatchObject({ code: 'conflict' }),
    patiently,
  );
  other.kill('SIGKILL');
  await once(other, 'exit');
  await assertUnused([path, join(folder, 'elsewhere')]);
});
