// `host add-device --format` on image files behind loop devices, and the warnings about fstab. Each test has its own /etc/fstab,
// below a root without systemd. test/suites/kvm/drives.run.ts has systemd, udev and a boot.

import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { addDevice } from '../../../src/daemon/add-device.ts';
import { readConfig } from '../../../src/daemon/config.ts';
import { checkFstab } from '../../../src/daemon/doctor/storage-checks.ts';
import { refusalInTree } from '../../../src/daemon/drives/blank-drive.ts';
import { withFormattedDrive } from '../../../src/daemon/drives/format-drive.ts';
import { judgeMount } from '../../../src/daemon/drives/mount-faults.ts';
import { spareFstabLine } from '../../../src/daemon/remove-device.ts';
import { canMount } from '../../support/can-mount.ts';
import { testFolder } from '../cli/run-cli.ts';

const sh = (script: string) =>
  execFileSync('sh', ['-ec', script], { encoding: 'utf8', stdio: 'pipe' }).trim();
const original = '# caf\xe9\nUUID=1 / ext4 defaults 0 1';

function host() {
  const root = testFolder();
  const [configFile, fstab, path] = ['config.yaml', 'etc/fstab', 'mnt/drive ä'].map((name) =>
    join(root, name),
  );
  fs.mkdirSync(join(root, 'etc'));
  fs.writeFileSync(fstab, original, 'latin1');
  const addresses = 'storage: {address: "127.0.0.1:7400"}\nha: {address: "127.0.0.1:7401"}';
  fs.writeFileSync(
    configFile,
    `cluster: lab\nname: h1\ndataDir: data\n${addresses}\ntls: {ca: ca, certificate: crt, key: key}\n`,
  );
  let count = 0;
  function newDrive(size = '64M') {
    const image = join(root, `image${count++}`);
    const node = sh(`truncate -s ${size} ${image}; losetup --find --show --partscan ${image}`);
    // By its image, because another test may have the node by then.
    const remove = () =>
      sh(
        `for node in $(losetup -nO NAME -j ${image}); do umount -A $node || :; losetup -d $node; done`,
      );
    onTestFinished(() => void remove());
    return { node, remove, digest: () => sh(`cksum <${image}`) };
  }
  const add = (more = {}) => addDevice({ configFile, path, class: 'fast', ...more }, root);
  const format = (drive: string, more = {}) =>
    add({ formatting: { drive, fileSystem: 'ext4', ...more } });
  const state = () => ({
    files: [configFile, fstab].map((file) => fs.readFileSync(file, 'latin1')),
    hasFolder: fs.existsSync(join(root, 'mnt')),
  });
  const doctor = async () => checkFstab({ config: await readConfig(configFile) } as never, root);
  const spareLine = () => spareFstabLine(configFile, path, root);
  return { spareLine, root, fstab, path, newDrive, add, format, state, doctor };
}

describe.runIf(canMount)('a blank drive', () => {
  it.each(['ext4', 'xfs'])(
    'becomes a device with %s, which its line mounts again',
    async (fileSystem) => {
      const { fstab, path, newDrive, format, doctor, spareLine } = host();
      const { node } = newDrive('320M');
      expect(await spareLine()).toBeNull();
      const { device } = await format(node, { fileSystem });
      const text = fs.readFileSync(fstab, 'latin1');
      expect(text.startsWith(`${original}\nUUID=${sh(`blkid -p -o value -s UUID ${node}`)} `)).toBe(
        true,
      );
      expect(text).toContain(` ${fileSystem} nofail,`);
      expect(await spareLine()).toBe(`UUID=${sh(`blkid -p -o value -s UUID ${node}`)} ${path}`);
      sh(`umount ${node}; mount --fstab ${fstab} '${path}'`);
      expect(sh(`grep -rl ${device} '${path}'`)).not.toBe('');
      expect(await doctor()).toMatchObject([{ status: 'ok' }]);
    },
  );

  it.each([
    ['mkfs.ext4 -q $D', 'the signature of ext4'],
    ['mkswap $D', 'the signature of swap'],
    ['echo , | sfdisk -q --label gpt $D', 'the signature of gpt'],
    ['echo text | dd of=$D bs=1k seek=900 conv=fsync', 'data of an unknown kind'],
    ['mke2fs -q -E offset=1048576 $D 8M', 'data of an unknown kind'], // a partition without its table
    ['echo text | dd of=$D bs=512 seek=131071 conv=fsync', 'data of an unknown kind'],
    [
      'echo , | sfdisk -q --label gpt $D; dd if=/dev/zero of=$D bs=1M count=1 conv=fsync',
      'the signature of gpt',
    ],
  ])('is told from one after `%s`, which the hint makes blank', async (prepare, text) => {
    const { newDrive, format, state } = host();
    const { node, digest } = newDrive();
    sh(`D=${node}; ${prepare}; sync $D`);
    const before = [state(), digest()];
    const error = await format(node).catch((it) => it);
    expect(error.message).toContain(text);
    expect([state(), digest()]).toEqual(before);
    sh(/`(.*)`/.exec(error.hint)[1]);
    expect(await format(node)).toHaveProperty('device');
  });

  it('is refused while it is in use, and so is what is no drive', async () => {
    const { root, fstab, newDrive, format, state } = host();
    const [{ node }, before] = [newDrive(), state()];
    await expect(format(fstab)).rejects.toThrow('is not a block device');
    await expect(format(join(root, 'none'))).rejects.toThrow('does not exist');
    const descriptor = fs.openSync(node, 'r');
    await expect(format(node).finally(() => fs.closeSync(descriptor))).rejects.toThrow(
      'is open in',
    );
    const upper = sh(`losetup --find --show ${node}`);
    await expect(format(node).finally(() => sh(`losetup -d ${upper}`))).rejects.toThrow(
      'is behind a loop device',
    );
    sh(`mkfs.ext4 -q ${node}; mount --mkdir ${node} ${root}/other`);
    await expect(format(node)).rejects.toThrow(`is mounted at ${root}/other`);
    expect(state()).toEqual(before);
  });

  it("is refused as a VM's disk or as its partition, but not beside a mounted partition", async () => {
    const { root, newDrive, format } = host();
    const { node } = newDrive();
    await expect(format(node, { vmDisks: [node] })).rejects.toThrow('is the disk of a VM');
    sh(`printf ',24M\\n,\\n' | sfdisk -q --label gpt ${node}; partx --update ${node}`);
    const [first, second] = [`${node}p1`, `${node}p2`];
    await expect(format(second, { vmDisks: [node] })).rejects.toThrow('is the disk of a VM');
    // QEMU does not claim the drive that it opens.
    const descriptor = fs.openSync(node, 'r');
    await expect(format(second).finally(() => fs.closeSync(descriptor))).rejects.toThrow(
      'is open in',
    );
    onTestFinished(() => void spawnSync('umount', [first, second]));
    sh(`mkfs.ext4 -q ${first}; mount --mkdir ${first} ${root}/other`);
    expect(await format(second)).toHaveProperty('device');
  });

  it('stays untouched if its mount point is taken', async () => {
    const { path, newDrive, format } = host();
    const [first, { node, digest }] = [newDrive(), newDrive()];
    const before = digest();
    sh(`mkdir -p '${path}/file'`);
    await expect(format(node)).rejects.toThrow('is not empty');
    fs.rmdirSync(join(path, 'file'));
    await format(first.node);
    await expect(format(node)).rejects.toThrow('is already mounted');
    sh(`umount ${first.node}`);
    await expect(format(node)).rejects.toThrow('/etc/fstab already mounts UUID=');
    expect(digest()).toBe(before);
  });

  it('takes the line of a drive that is gone', async () => {
    const { fstab, newDrive, format, doctor } = host();
    const [old, { node }] = [newDrive(), newDrive()];
    await format(old.node);
    const before = fs.readFileSync(fstab, 'latin1').split('\n');
    old.remove();
    await format(node);
    expect(fs.readFileSync(fstab, 'latin1').split('\n').slice(2, 4)).toEqual([
      `# ${before[2]}`,
      expect.stringMatching(/^UUID=/),
    ]);
    expect(await doctor()).toMatchObject([{ status: 'ok' }]);
  });

  it('is blank again after a failure of any step, or an interruption', async () => {
    const { root, path, newDrive, format, state } = host();
    const [{ node }, before] = [newDrive(), state()];
    await expect(format(node, { fileSystem: 'xfs' })).rejects.toThrow('mkfs.xfs failed');
    expect(state()).toEqual(before);
    for (const draft of ['etc/.fstab.new', '.config.yaml.new']) {
      fs.mkdirSync(join(root, draft));
      await expect(format(node), draft).rejects.toThrow(`Cannot add ${node}: writing`);
      fs.rmdirSync(join(root, draft));
      expect(state()).toEqual(before);
    }
    const stop = new AbortController();
    const watcher = fs.watch(join(root, 'etc'), () => stop.abort(new Error('interrupted')));
    await expect(
      format(node, { signal: stop.signal }).finally(() => watcher.close()),
    ).rejects.toThrow(/^interrupted$/);
    expect(state()).toEqual(before);
    expect(spawnSync('findmnt', [node]).status).toBe(1);
    expect(await format(node)).toMatchObject({ path });
  });

  it('keeps its line if it cannot be unmounted after a failure', async () => {
    const { root, fstab, path, newDrive } = host();
    let descriptor = -1;
    const use = async () => {
      descriptor = fs.openSync(path, 'r');
      throw new Error('failed');
    };
    const adding = withFormattedDrive(
      { drive: newDrive().node, fileSystem: 'ext4' },
      path,
      use,
      root,
    );
    await expect(adding.finally(() => fs.closeSync(descriptor))).rejects.toThrow(
      'Taking it back has failed too: umount',
    );
    expect(fs.readFileSync(fstab, 'utf8')).toContain('nofail');
  });
});

it.runIf(canMount)(
  'add-device and doctor warn of a line that can stop a boot, or is that of another drive',
  async () => {
    const { fstab, path, newDrive, add, doctor } = host();
    const { node } = newDrive();
    const uuid = sh(
      `mkfs.ext4 -q ${node}; mount --mkdir ${node} '${path}'; blkid -p -o value -s UUID ${node}`,
    );
    const list = (name: string, options: string) =>
      fs.writeFileSync(fstab, `UUID=${name} ${path.replace(' ', '\\040')}/ ext4 ${options}\n`);
    list(uuid, 'defaults');
    expect((await add()).mountFault).toMatchObject({ mountPoint: path, kind: 'required' });
    expect(await doctor()).toMatchObject([{ cause: 'fstab-required' }]);
    list('1234', 'nofail');
    const [finding] = await doctor();
    expect(finding.cause).toBe('fstab-misnamed');
    fs.writeFileSync(fstab, `${/`(.*?)`/.exec(finding.fix)[1]}\n`);
    expect(await doctor()).toMatchObject([{ status: 'ok' }]);
    list(uuid, 'defaults');
    sh(`umount ${node}`);
    expect(await doctor()).toMatchObject([{ cause: 'fstab-required' }]);
  },
);

it.each([
  ['UUID=a', null, 'required'],
  ['UUID=a', 'nofail,fail', 'required'],
  ['UUID=a', 'noauto,auto', 'required'],
  ['UUID=a', 'nofail,x-systemd.required-by=local-fs.target', 'required'],
  ['UUID="a"', 'noatime,nofail', null],
  ['UUID=a', '_netdev', null],
  ['UUID=a', 'noauto,x-systemd.automount', null],
  ['UUID=a', 'x-systemd.wanted-by=multi-user.target', null],
  ['/dev/mapper/a', 'nofail', null],
  ['UUID=a', 'noauto', 'unlisted'],
  ['/dev/disk/by-uuid/b', 'nofail', 'misnamed'],
  ['/dev/nvme1n1', 'nofail', 'misnamed'],
])('the line of %s with %s has the fault %s', (source, options, kind) => {
  const now = { source: '/dev/sdb', fsroot: '/', fstype: 'ext4' };
  expect(judgeMount({ source, options }, now, 'a')).toBe(kind);
});

it.each([
  ['/dev/sdb', '/', 'unlisted'],
  ['/dev/sdb[/volume]', '/volume', null],
  ['tank/data', '/', null],
])('%s without a line has its fault only if fstab is its place', (source, fsroot, kind) => {
  expect(judgeMount(undefined, { source, fsroot, fstype: 'ext4' }, 'a')).toBe(kind);
});

it('refuses each path of a drive that has several, and takes their multipath device', () => {
  const disk = (kname: string, more = {}) => ({
    kname,
    type: 'disk',
    size: 9,
    serial: 'S',
    wwn: 'W',
    ...more,
  });
  const part = { kname: 'sda1', type: 'part', size: 1 };
  const paths = [disk('sda', { children: [part] }), disk('sdb'), disk('sdc', { wwn: 'X' })];
  expect(refusalInTree(paths, 'sdb')?.why).toContain('size of sda');
  expect(refusalInTree(paths, 'sda1')?.why).toContain('size of sdb');
  expect(refusalInTree(paths, 'sdc')).toBe(null);
  const children = [{ kname: 'dm-0', type: 'mpath', size: 9 }];
  const joined = [disk('sda', { children }), disk('sdb', { children })];
  expect(refusalInTree(joined, 'sda')?.why).toContain('one path of a multipath drive');
  expect(refusalInTree(joined, 'dm-0')).toBe(null);
});
