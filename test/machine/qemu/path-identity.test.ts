// The ids of files and block devices: real files, and the trees that Linux shows for NFS, LUNs and logical volumes.

import { copyFileSync, linkSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import {
  accepts,
  isKernelNameOnly,
  isSameDisk,
  overlaps,
} from '../../../src/model/vm/path-identity.ts';
import { identityOf, pathIdentity } from '../../../src/qemu/path-identity.ts';
import { tempFolder } from './support.ts';

const clock = {
  after(ms, run) {
    const timer = setTimeout(() => run(), 10 * ms);
    return { cancel: () => clearTimeout(timer) };
  },
};

function machine(id, files = {}, links = {}) {
  const root = tempFolder();
  const place = (path) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    return join(root, path);
  };
  for (const [path, text] of Object.entries({ 'etc/machine-id': id, ...files }))
    writeFileSync(place(path), `${text}\n`);
  for (const [path, target] of Object.entries(links)) symlinkSync(join(root, target), place(path));
  return root;
}

const file = { realPath: '/mnt/a.raw', inode: '12', birth: '1.5', device: '0:0', fsid: '0' };

it('knows a file under each of its names, and tells it from its copy', async () => {
  const folder = tempFolder();
  const [disk, soft, hard, copy] = ['-a "b"\\', 'soft', 'hard', 'copy'].map((it) =>
    join(folder, it),
  );
  writeFileSync(disk, 'data');
  symlinkSync(disk, soft);
  linkSync(disk, hard);
  copyFileSync(disk, copy);
  const identity = await pathIdentity(disk, clock);
  writeFileSync(disk, 'other data');
  for (const path of [disk, soft, hard])
    expect(isSameDisk(identity, await pathIdentity(path, clock))).toBe(true);
  expect(isSameDisk(identity, await pathIdentity(copy, clock))).toBe(false);
  expect(await pathIdentity(join(folder, 'none'), clock)).toBeNull();
});

it('tells a replicated local file system from its original', async () => {
  const facts = { ...file, mount: { fstype: 'zfs', source: 'tank/vms', options: 'rw' } };
  const [one, other] = await Promise.all(
    ['a', 'b'].map((id) => identityOf('/mnt/a.raw', facts, machine(id))),
  );
  expect(accepts({ identity: one, unfenced: true }, other)).toBe(false);
});

it('tells apart the local disks of two hosts that were cloned from one image', async () => {
  const clones = ['a', 'b'].map((uuid) =>
    machine(
      'same',
      { 'sys/class/dmi/id/product_uuid': uuid, 'sys/vdb/size': '8' },
      { 'sys/dev/block/254:16': 'sys/vdb' },
    ),
  );
  for (const facts of [{ mount: { fstype: 'ext4' } }, { device: '254:16' }]) {
    const [identity, other] = await Promise.all(
      clones.map((root) => identityOf('/a', { ...file, ...facts }, root)),
    );
    expect(accepts({ identity }, other)).toBe(false);
  }
});

it('knows a file on NFS at another address or version, but not on another server', async () => {
  const onNfs = (address, fsid, fstype = 'nfs4') => {
    const volumes = `NV SERVER   PORT DEV          FSID     FSC\nv4 0a000001  801 0:52         ${fsid} no`;
    const options = `rw,clientaddr=10.0.0.9,addr=${address}`;
    const mount = { fstype, source: 'nas:/vms', options, 'maj:min': '0:52' };
    const root = machine(address, { 'proc/fs/nfsfs/volumes': volumes });
    return identityOf('/mnt/a.raw', { ...file, mount }, root);
  };
  const identity = await onNfs('10.0.0.1', '9c1d55e2a0:77b3');
  expect(isSameDisk(identity, await onNfs('10.0.1.1', '9c1d55e2a0:77b3'))).toBe(true);
  expect(isSameDisk(identity, await onNfs('10.0.0.1', '4e1f00a2:0', 'nfs'))).toBe(true);
  expect(isSameDisk(identity, await onNfs('10.0.0.2', '31aa0c9d17:5e'))).toBe(false);
  expect(isSameDisk(await onNfs('10.0.0.1', '1:0'), await onNfs('10.0.0.2', '1:0'))).toBe(false);
});

it('knows a LUN by its WWID, through multipath and partitions', async () => {
  const root = machine(
    'a',
    {
      'sys/sdb/device/wwid': 'naa.6001',
      'sys/sdb/sdb1/partition': '1',
      'sys/sdb/sdb2/partition': '2',
      'sys/sdc/device/wwid': 'naa.6002',
      'sys/dm-0/dm/uuid': 'mpath-36001',
      'sys/dm-1/dm/uuid': 'part1-mpath-36001',
      'sys/dm-2/dm/uuid': 'LVM-vglv',
    },
    {
      'sys/dm-0/slaves/sdb': 'sys/sdb',
      'sys/dm-1/slaves/dm-0': 'sys/dm-0',
      ...Object.fromEntries(
        ['sdb', 'sdb/sdb1', 'sdb/sdb2', 'sdc', 'dm-0', 'dm-1', 'dm-2'].map((name, index) => [
          `sys/dev/block/8:${index}`,
          `sys/${name}`,
        ]),
      ),
    },
  );
  const [lun, first, second, other, multipath, mappedFirst, volume] = await Promise.all(
    Array.from({ length: 7 }, (_, n) => identityOf('/dev/x', { ...file, device: `8:${n}` }, root)),
  );
  expect([multipath, mappedFirst, volume]).toEqual([lun, first, ['dm:LVM-vglv']]);
  expect([overlaps(lun, first), overlaps(first, lun)]).toEqual([true, true]);
  expect([overlaps(first, second), overlaps(lun, other)]).toEqual([false, false]);
});

it('takes a device without an id for a local one, unless its disk is unfenced', async () => {
  const [identity, other] = await Promise.all(
    ['a', 'b'].map((id) => {
      const root = machine(id, { 'sys/zd0/size': '8' }, { 'sys/dev/block/230:0': 'sys/zd0' });
      return identityOf('/dev/zvol/tank/db', { ...file, device: '230:0' }, root);
    }),
  );
  expect([accepts({ identity }, other), accepts({ identity, unfenced: true }, other)]).toEqual([
    false,
    true,
  ]);
});

/** The identities that `/dev/vdb` has before and after a reboot has given its name to another device. */
function swapped(files, path = '/dev/vdb', folder = 'sys/vdb') {
  return Promise.all(
    [0, 1].map((n) => {
      const all = { 'sys/vdb/dev': '254:16', ...files(n) };
      const root = machine('a', all, { 'sys/dev/block/254:16': folder });
      return identityOf(path, { ...file, device: '254:16' }, root);
    }),
  );
}

function backingFiles() {
  const files = ['a', 'b'].map((name) => join(tempFolder(), name));
  for (const path of files) writeFileSync(path, 'data');
  return files;
}

const loop = (path, offset = 0) => ({
  'sys/vdb/loop/backing_file': path,
  'sys/vdb/loop/offset': offset,
});
const udev = (...links) => ({ 'run/udev/data/b254:16': links.map((it) => `S:${it}`).join('\n') });

it.each([
  ['the file of a loop device', (n, files) => loop(files[n])],
  ['the offset of a loop device', (n, files) => loop(files[0], 4096 * (n + 1))],
  ['a serial number', (n) => ({ 'sys/vdb/serial': `disk${n}`, ...udev('disk/by-path/pci-5') })],
  ['the UUID of an array', (n) => ({ 'sys/vdb/md/uuid': `uuid${n}` })],
  ['the name of a mapping', (n) => ({ 'sys/vdb/dm/name': `map${n}` })],
  ['the name of a ZFS volume', (n) => udev(`zvol/tank/${n}`)],
  ['the slot', (n) => udev(`disk/by-path/pci-${n}`, 'disk/by-label/root', 'disk/by-diskseq/4')],
])('tells devices without a WWID apart, and their partitions, by %s', async (_, filesOf) => {
  const files = backingFiles();
  const tree = (n) => ({ ...filesOf(n, files), 'sys/vdb/vdb1/partition': 1 });
  const whole = await swapped(tree);
  const parts = await swapped(tree, '/dev/vdb1', 'sys/vdb/vdb1');
  for (const [identity, other] of [whole, parts]) {
    expect(isKernelNameOnly(identity)).toBe(false);
    expect(accepts({ identity, unfenced: true }, other)).toBe(false);
  }
  expect([overlaps(whole[0], parts[0]), overlaps(whole[0], parts[1])]).toEqual([true, false]);
  expect(await swapped(tree, '/dev/vdc')).toEqual(whole);
});

it('takes a loop device for its file', async () => {
  const files = backingFiles();
  const [identity] = await swapped(() => loop(files[0]));
  expect(identity.map((id) => id.split(':').slice(-2))).toEqual(
    (await pathIdentity(files[0], clock)).map((id) => id.split(':').slice(-2)),
  );
});

it.each([
  ['/dev/vdb', true],
  ['/dev/block/254:16', true],
  ['/dev/disk/by-label/root', true],
  ['/srv/link', true],
  ['/dev/disk/by-path/pci-5', false],
  ['/dev/drbd0', false],
])('knows whether %s is a name that can change hands', async (path, canChange) => {
  const [identity] = await swapped(() => loop('/gone (deleted)'), path);
  expect(isKernelNameOnly(identity)).toBe(canChange);
});

it.each(['sys/vdb', 'sys/vdb/vdb1'])(
  'knows %s without a stable name only until it is removed or the host reboots',
  async (folder) => {
    const isAccepted = async (boots, numbers) => {
      const tree = (n) => ({
        'proc/sys/kernel/random/boot_id': boots[n],
        'sys/vdb/diskseq': numbers[n],
        'sys/vdb/vdb1/partition': 1,
      });
      const [identity, other] = await swapped(tree, '/dev/vdb', folder);
      return accepts({ identity, unfenced: true }, other);
    };
    expect(await isAccepted(['a', 'a'], [4, 4])).toBe(true);
    expect(await isAccepted(['a', 'b'], [4, 4])).toBe(false);
    expect(await isAccepted(['a', 'a'], [4, 5])).toBe(false);
    expect(await isAccepted(['a', 'a'], ['', ''])).toBe(false);
  },
);
