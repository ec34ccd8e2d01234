// A Debian client writes to a share and holds a lock, while the share is changed, migrated, and loses its host.

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { bridgedLab } from '../../e2e/support/bridged-lab.ts';
import { patiently, showConsolesOnFailure } from '../../e2e/support/debian-guest.ts';

const image = join(import.meta.dirname, '../../../build/debian-nfs/debian.qcow2');
const [clientAddress, shareAddress] = ['192.0.2.50', '192.0.2.60'];
const MiB = 2 ** 20;

/** It keeps one file open and locked, and appends numbered blocks, each with an fsync. Any error ends it. After each write it
 * notes its count, and its longest wait since /run/reset was created. */
const writer = `import fcntl, os, time
file = os.open('/mnt/files/log', os.O_RDWR | os.O_CREAT, 0o666)
fcntl.lockf(file, fcntl.LOCK_EX)
count, longest = 0, 0
while True:
    begun = time.monotonic()
    os.write(file, b'%4095d\\n' % count)
    os.fsync(file)
    count, longest = count + 1, max(longest, time.monotonic() - begun)
    if os.path.exists('/run/reset'):
        os.remove('/run/reset')
        longest = 0
    with open('/run/next', 'w') as note:
        note.write('%d %.1f %.1f' % (count, longest, time.time()))
    os.rename('/run/next', '/run/progress')
    time.sleep(0.2)
`;

test('a client loses nothing in a change, a migration and a failover of its share', async ({
  signal,
  onTestFinished,
}) => {
  const lab = await bridgedLab(signal, { losesUnsynced: true });
  const { cluster } = lab;
  const [h1, h2, h3] = cluster.hosts;
  const holdfast = (...args) => lab.holdfast(h1, ...args);
  const json = async (...args) => JSON.parse(await holdfast('--output', 'json', ...args));
  const inGuest = (vm) => (script) =>
    holdfast('vm', 'agent', vm, 'exec', '--timeout', '5m', '--', 'sh', '-ec', script);
  let name = 'files';
  const [onClient, onShare] = [inGuest('client'), (script) => inGuest(name)(script)];
  const progress = async () => {
    const text = await onClient('systemctl -q is-active writer; cat /run/progress');
    const [count, longestSeconds] = text.split(' ').map(Number);
    return { count, longestSeconds };
  };
  /** The server has the client's lock, and every block that the client has synced. */
  async function expectWritesGoOn() {
    const before = await progress();
    await expect
      .poll(async () => (await progress()).count, patiently)
      .toBeGreaterThan(before.count + 5);
    const after = await progress();
    const blocks = await onShare(`head -n ${after.count} /srv/share/files/log | tr -d ' '`);
    expect(blocks.trim().split('\n')).toEqual([...Array(after.count).keys()].map(String));
    const lock =
      'import fcntl; fcntl.lockf(open("/srv/share/files/log", "a"), fcntl.LOCK_EX | fcntl.LOCK_NB)';
    expect(await onShare(`python3 -c '${lock}' 2>&1 || true`)).toContain('BlockingIOError');
    await onClient('touch /run/reset');
    return after.longestSeconds;
  }

  await holdfast('image', 'add', 'debian-13', '--from', image);
  await holdfast(
    ...['vm', 'create', 'client', '--memory', '384MiB', '--disk', 'from=image:debian-13'],
    ...['--nic', 'bridge=br0', '--ip', `${clientAddress}/24`, '--check', 'exec:true'],
  );
  await holdfast('vm', 'start', 'client', '--on', h1.name);
  const creation = await json(
    ...['share', 'create', name, '--size', '256MiB', '--memory', '512MiB', '--no-wait'],
    ...['--nic', 'bridge=br0', '--ip', `${shareAddress}/24`],
  );
  onTestFinished(showConsolesOnFailure(lab, creation.id));
  const state = async () => (await json('share', 'show', name)).state;
  await expect.poll(state, patiently).toBe('ready');
  await expect.poll(() => onClient('systemctl is-active cloud-final'), patiently).toBe('active\n');

  // Nobody may mount it at first, and NFS is all that it offers beside the test image's own services.
  await onClient(`mkdir /mnt/files; echo '${creation.fstab}' >>/etc/fstab`);
  await expect(onClient('mount -o retry=0 /mnt/files')).rejects.toThrow(/mount\.nfs4: /);
  expect(await onShare("ss -Hltn | awk '{print $4}' | sed 's/.*://' | sort -nu")).toBe(
    '22\n80\n2049\n',
  );

  const set = async (...args) =>
    expect((await json('share', 'set', name, ...args)).warning).toBeUndefined();
  await set('--client', '192.0.2.0/24,ro');
  await onClient('mount /mnt/files; ls /mnt/files');
  await expect(onClient('touch /mnt/files/a')).rejects.toThrow(/Read-only/);
  await set('--add-client', '192.0.2.48/28');
  await onClient('echo 2 >/proc/sys/fs/protected_regular; echo text >/mnt/files/a');
  expect(await onClient('stat -c "%U %s" /mnt/files/a')).toBe('nobody 5\n');
  await set('--add-client', `${clientAddress},root`);
  expect(await onClient('touch /mnt/files/b; stat -c %U /mnt/files/b')).toBe('root\n');
  // The server takes a user's groups from the client.
  await onClient('install -d -m 770 -g 4242 /mnt/files/team');
  await onClient('setpriv --reuid 1234 --regid 1234 --groups 4242 touch /mnt/files/team/c');

  await onClient(
    `cat >/run/writer.py <<'END'\n${writer}END\nsystemd-run --unit writer python3 /run/writer.py`,
  );
  await expect.poll(progress, patiently).toBeDefined();
  await holdfast('share', 'resize', name, '1GiB');
  const size = async () => Number(await onClient('df -B1 --output=size /mnt/files | tail -n 1'));
  await expect.poll(size, patiently).toBeGreaterThan(900 * MiB);
  await expectWritesGoOn();

  const target = (await json('share', 'show', name)).host === h2.name ? h3 : h2;
  await holdfast('vm', 'migrate', name, '--to', target.name);
  console.log(`In the migration, a write waited ${await expectWritesGoOn()} s.`);

  // The guest gets another host name at its next boot.
  await holdfast('vm', 'set', name, '--name', 'renamed');
  name = 'renamed';
  await target.crash();
  await expect
    .poll(async () => (await json('share', 'show', name)).host, patiently)
    .not.toBe(target.name);
  await expect.poll(state, patiently).toBe('ready');
  const waitSeconds = await expectWritesGoOn();
  const started = 'systemctl show --value -p ActiveEnterTimestampMonotonic';
  const [agent, server] = (await onShare(`${started} qemu-guest-agent; ${started} nfs-server`))
    .split('\n', 2)
    .map((microseconds) => (Number(microseconds) / 1e6).toFixed(1));
  console.log(
    `In the failover, a write waited ${waitSeconds} s. The guest's kernel ran for ${agent} s until its agent started, and for ${server} s until its NFS server did.`,
  );
  expect(await onClient('dmesg')).not.toMatch(/lost \d+ locks|stale/i);

  // A client that has the share mounted is shut out at once.
  await onClient('systemctl stop writer');
  await set('--client', '198.51.100.0/24');
  await expect(onClient('touch /mnt/files/late')).rejects.toThrow(/cannot touch/);

  // An error stops the file system, which the kernel may still list as writable.
  await onShare('echo test >/sys/fs/ext4/vdb/trigger_fs_error');
  await expect
    .poll(() => json('share', 'show', name), patiently)
    .toMatchObject({ state: 'failing', problem: expect.stringContaining('takes no writes') });

  // A file system that has lost its superblock is reported, and is not formatted.
  await onShare(
    'flock /run/holdfast-share.lock sh -ec "systemctl stop nfs-server; umount /srv/share; dd if=/dev/zero of=/dev/vdb bs=1M count=1 conv=fsync"',
  );
  await expect
    .poll(() => json('share', 'show', name), patiently)
    .toMatchObject({ state: 'failing', problem: 'NFS: its file system cannot be mounted' });
  expect(await onShare('cmp -n 1048576 /dev/vdb /dev/zero && echo untouched')).toBe('untouched\n');
  expect(lab.daemonExits).toEqual([]);
});
