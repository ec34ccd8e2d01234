// `vm import --dry-run` on real images and archives: what it reads, what it refuses, and what it leaves behind.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { pack } from 'tar-stream';
import { afterAll, expect, it } from 'vitest';
import { readVmFiles } from '../../../../src/cli/create/vm-file.ts';
import { planImport } from '../../../../src/cli/images/import.ts';
import { runCaptured } from '../run-cli.ts';

const folder = mkdtempSync(join(tmpdir(), 'hf-vm-import-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));
for (const name of ['temp', 'images', 'elsewhere']) mkdirSync(join(folder, name));

const fixture = (name: string): string =>
  readFileSync(new URL(`fixtures/${name}`, import.meta.url), 'utf8');
const create = (...args: string[]) =>
  execFileSync('qemu-img', ['create', '-q', ...args], { cwd: folder });

function file(name: string, content: string | Uint8Array): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

async function dryRun(path: string, ...options: string[]) {
  const temp = join(folder, 'temp');
  const outcome = await runCaptured([
    'vm',
    'import',
    path,
    '--dry-run',
    '--temp-dir',
    temp,
    '--map-network',
    'br0',
    ...options,
  ]);
  expect(readdirSync(temp)).toEqual([]);
  return outcome;
}

const planOf = async (vmFile: string) =>
  planImport((await readVmFiles([file('vm.yaml', vmFile)], { needsImages: true }))[0]);

const ovf = fixture('vmware.ovf');
create('-f', 'vmdk', '-o', 'subformat=streamOptimized', 'disk1.vmdk', '4M');
const vmdk = readFileSync(join(folder, 'disk1.vmdk'));

type Members = Record<string, string | Buffer | { type: 'symlink'; linkname: string }>;

async function ova(members: Members, change = (tar: Buffer) => tar): Promise<string> {
  const tar = pack();
  for (const [name, content] of Object.entries(members)) {
    if (typeof content === 'object' && 'type' in content) tar.entry({ name, ...content });
    else tar.entry({ name }, content);
  }
  tar.finalize();
  return file('vm.ova', change(await buffer(tar)));
}

const manifest = (members: Record<string, string | Buffer>): string =>
  Object.entries(members)
    .map(
      ([name, content]) =>
        `SHA256(${name})= ${createHash('sha256').update(content).digest('hex')}\r\n`,
    )
    .join('');

const plain = { 'vm.ovf': ovf, 'disk1.vmdk': vmdk };
const withGzip = (content: Buffer) => ({
  'vm.ovf': ovf.replace('"disk1.vmdk"', '"disk1.vmdk.gz" ovf:compression="gzip"'),
  'disk1.vmdk.gz': gzipSync(content),
});

it('checks and unpacks a compressed OVA, and prints a VM file for its unpacked files', async () => {
  const members = withGzip(vmdk);
  const { out, err } = await dryRun(
    await ova({ ...members, 'vm.mf': manifest(members) }, gzipSync),
  );
  expect(err).not.toContain('error');
  expect(out).toMatch(/^# .*tar xf.*decompress disk1.vmdk.gz/);
  expect((await planOf(out)).body.disks).toEqual([
    { bus: 'sata', sizeBytes: 4 * 2 ** 20 },
    { bus: 'sata', sizeBytes: 2 ** 30 },
  ]);
});

const descriptor = (extent: string): string =>
  `version=1\ncreateType="monolithicFlat"\nRW 8 FLAT "${extent}" 0\n`;

it.each<[string, Members]>([
  ['"../escaped", which would be outside', { '../escaped': 'x', ...plain }],
  [
    '"disk1.vmdk", which is a symlink',
    { ...plain, 'disk1.vmdk': { type: 'symlink', linkname: '../../../disk1.vmdk' } },
  ],
  ['lacks its file disk1.vmdk', { 'vm.ovf': ovf }],
  [
    'disk1.vmdk does not have the checksum',
    { ...plain, 'vm.mf': manifest({ ...plain, 'disk1.vmdk': 'other' }) },
  ],
  ['no checksum of disk1.vmdk', { ...plain, 'vm.mf': manifest({ 'vm.ovf': ovf }) }],
  [
    'and the descriptor states 1000',
    { ...plain, 'vm.ovf': ovf.replace('ovf:id="file1"', '$& ovf:size="1000"') },
  ],
  [
    'and the definition states 2 MiB',
    { ...plain, 'vm.ovf': ovf.replace('capacity="4"', 'capacity="2"') },
  ],
  ['unpacks to more than the 4 MiB', withGzip(Buffer.alloc(21 * 2 ** 20))],
  [
    '"../../../vm.ova", which is not a file of the package',
    { ...plain, 'disk1.vmdk': descriptor('../../../vm.ova') },
  ],
  ['is a libvirt definition', { 'vm.ovf': fixture('libvirt-windows11.xml') }],
])('refuses an OVA: %s', async (message, members) => {
  expect(await dryRun(await ova(members))).toMatchObject({
    status: 2,
    out: '',
    err: expect.stringContaining(message),
  });
});

it('refuses an OVA that is cut short', async () => {
  expect((await dryRun(await ova(plain, (tar) => tar.subarray(0, 20_000)))).err).toContain(
    'truncated',
  );
});

it("lets an OVF use only its package's files", async () => {
  const path = file('images/vm.ovf', ovf);
  const disk = join(folder, 'images/disk1.vmdk');
  symlinkSync('../disk1.vmdk', disk);
  expect((await dryRun(path)).err).toContain(
    "disk1.vmdk is not a plain file within the package's folder",
  );
  rmSync(disk);
  create('-f', 'vmdk', '-b', '../disk1.vmdk', '-F', 'vmdk', disk);
  expect((await dryRun(path, '--allow-backing', folder)).err).toContain(
    'takes data from the backing file',
  );
});

it('follows a backing chain only where that is allowed, and with the recorded formats', async () => {
  const domain = file('deb.xml', fixture('libvirt-debian-running.xml'));
  const mapping = ['--map-disk', `/var/lib/libvirt/images=${folder}/images`];
  const overlay = (name: string, backing: string, format: string) =>
    create('-f', 'qcow2', '-u', '-b', backing, '-F', format, name, '4M');
  expect((await dryRun(domain, ...mapping)).err).toContain(
    `vda is missing: there is no file ${folder}/images/deb.qcow2`,
  );

  overlay('images/deb.qcow2', '/var/lib/libvirt/images/middle.qcow2', 'qcow2');
  overlay('images/middle.qcow2', '../elsewhere/base.raw', 'raw');
  // The guest of this raw disk has written a header that names another file.
  overlay('elsewhere/base.raw', domain, 'raw');
  expect((await dryRun(domain, ...mapping)).err).toContain(`--allow-backing ${folder}/elsewhere`);
  const { out } = await dryRun(domain, ...mapping, '--allow-backing', `${folder}/elsewhere`);
  const { backing } = (await planOf(out)).images.get('disk0');
  expect(backing.path).toBe(`${folder}/images/middle.qcow2`);
  expect(backing.backing).toEqual({
    path: `${folder}/elsewhere/base.raw`,
    format: 'raw',
    sizeBytes: expect.any(Number),
  });

  overlay('images/middle.qcow2', 'deb.qcow2', 'qcow2');
  expect((await dryRun(domain, ...mapping)).err).toContain('form a loop');
  overlay('images/deb.qcow2', `nbd:unix:${folder}/none.sock`, 'raw');
  expect((await dryRun(domain, ...mapping)).err).toContain('not a local file');
});

it('asks for all missing mappings at once, then carries over UEFI variables and adopts disks', async () => {
  const config = file(
    '100.conf',
    fixture('proxmox-windows.conf').replaceAll('local-lvm', 'thin').replace('local:', 'isos:'),
  );
  const asked = (await dryRun(config, '--map-disk', `isos=${folder}`)).err.match(/--map-disk \w+/g);
  expect(asked).toEqual(['scsi10', 'efidisk0', 'tpmstate0'].map((label) => `--map-disk ${label}`));

  const variables = Buffer.alloc(4 * 2 ** 20);
  readFileSync('/usr/share/OVMF/OVMF_VARS_4M.fd').copy(variables);
  file('vm-100-disk-0', variables);
  create('-f', 'qcow2', 'system.qcow2', '32G');
  const mappings = [
    `thin=${folder}`,
    `isos=${folder}`,
    'tpmstate0=none',
    'rbd=ceph:fast',
    `scsi2=${folder}/system.qcow2`,
  ];
  const { out, err } = await dryRun(
    config,
    '--adopt',
    ...mappings.flatMap((one) => ['--map-disk', one]),
  );
  expect(err).not.toContain('error');
  expect(out).toMatch(
    /may need[^]*tpmstate0: not chosen for the import[^]*Left out[^]*virtio-win.iso was not found/,
  );
  expect((await planOf(out)).body).toMatchObject({
    efivars: { sizeBytes: 540_672 },
    disks: [
      { path: `${folder}/system.qcow2`, format: 'qcow2', limits: { readBandwidth: 1.5 * 2 ** 20 } },
      { storage: 'fast', image: 'vm-100-disk-4' },
    ],
  });
});

it('takes the format of a backing file from the definition if the image has none', async () => {
  create('-f', 'qcow2', 'images/debian-base.qcow2', '4M');
  create('-f', 'qcow2', '-b', 'debian-base.qcow2', '-F', 'qcow2', 'images/deb.qcow2');
  const image = readFileSync(join(folder, 'images/deb.qcow2'));
  // Ends the header's extensions before the one with the format.
  const extension = image.indexOf('e2792aca', 0, 'hex');
  file('images/deb.qcow2', image.fill(0, extension, extension + 8));
  const xml = fixture('libvirt-debian-running.xml');
  const run = (text: string) =>
    dryRun(file('deb.xml', text), '--map-disk', `/var/lib/libvirt/images=${folder}/images`);
  expect((await planOf((await run(xml)).out)).images.get('disk0')?.backing?.format).toBe('qcow2');
  expect((await run(xml.replace(/<format .*/, ''))).err).toContain('--map-disk vda=NEW.qcow2');
});

it.each(['twoGbMaxExtentSparse', 'monolithicFlat'])(
  'gives a %s VMDK its unlisted extents and its stated capacity',
  async (kind) => {
    create('-f', 'vmdk', '-o', `subformat=${kind}`, 'split.vmdk', '2M');
    const { out } = await dryRun(file('split.ovf', ovf.replace('disk1.vmdk', 'split.vmdk')));
    const { body, images } = await planOf(out);
    expect([images.get('disk0')?.sizeBytes, body.disks[0]?.sizeBytes]).toEqual([2 ** 21, 2 ** 22]);
  },
);

it("flattens the snapshots in oVirt's export domain, and follows no other backing file", async () => {
  for (const name of ['master/vms/1', 'images/system', 'images/data'])
    mkdirSync(join(folder, name), { recursive: true });
  const path = file('master/vms/1/1.ovf', fixture('ovirt.ovf'));
  create('-f', 'raw', 'images/data/only', '4M');
  create('-f', 'raw', 'images/system/base', '4M');
  create('-f', 'qcow2', '-b', '../system/base', '-F', 'raw', 'images/system/top');
  expect([...(await planOf((await dryRun(path)).out)).images.values()]).toMatchObject([
    {
      path: `${folder}/images/system/top`,
      backing: { path: `${folder}/images/system/base`, format: 'raw' },
    },
    { path: `${folder}/images/data/only`, format: 'raw' },
  ]);
  create('-f', 'qcow2', '-b', '../data/only', '-F', 'raw', 'images/system/top');
  expect((await dryRun(path)).err).toContain('which the descriptor does not name');
});

it('finds the volume of a Proxmox template on btrfs', async () => {
  mkdirSync(join(folder, 'images/7/base-7-disk-0'), { recursive: true });
  const disk = file('images/7/base-7-disk-0/disk.raw', Buffer.alloc(2 ** 20));
  const config = file('7.conf', 'virtio0: pool:7/base-7-disk-0.raw\ntemplate: 1\n');
  const { body, images } = await planOf((await dryRun(config, '--map-disk', `pool=${folder}`)).out);
  expect([body.template, images.get('disk0')?.path]).toEqual([true, disk]);
});

it.each([
  ['a disk image', vmdk],
  ['a compressed disk image', gzipSync(vmdk)],
  ['an archive (gzip)', gzipSync(ovf)],
])('says what to do with %s', async (what, content) => {
  const { err } = await dryRun(file('download', content));
  expect(err).toContain(`is ${what}, not the definition`);
  expect(err).toContain('--disk from=FILE');
});
