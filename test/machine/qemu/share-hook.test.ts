// The scripts that a share's guest gets. test/suites/shares runs them in Debian.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { shareCommand, shareFailures, shareProgram } from '../../../src/model/vm/share.ts';
import { seedFiles } from '../../../src/qemu/devices/seed-files.ts';
import { shareHook, shareScript } from '../../../src/qemu/devices/share-hook.ts';

it('only the seed of a share has the hook, which the shell can read', () => {
  const vendorData = (settings) => seedFiles({ vm: 'a', name: 'a', settings }, {})['vendor-data'];
  expect(vendorData({})).not.toContain('holdfast-share');
  expect(parse(vendorData({ share: true })).at(-1).content).toBe(shareHook);
  for (const input of [shareHook, shareScript]) execFileSync('sh', ['-n'], { input });
});

it('a client that is no address, as from a damaged backup, does not reach the guest', () => {
  const clients = ["192.0.2.7'; reboot; '", '*', '192.0.2.8,ro,insecure', '::/0', ''];
  expect(shareCommand(clients)).toBe(shareCommand([]));
});

/** The program in a folder of its own, with a file as its disk. The programs that need a guest are stand-ins. */
function guest() {
  const root = mkdtempSync(join(tmpdir(), 'share-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const folder of ['bin', 'run', 'srv/share/files', 'var/lib/holdfast-share'])
    mkdirSync(join(root, folder), { recursive: true });
  writeFileSync(join(root, 'var/lib/holdfast-share/installed'), '');
  const put = (name: string, text: string) =>
    writeFileSync(join(root, 'bin', name), `#!/bin/sh\n${text}`, { mode: 0o755 });
  for (const name of ['mount', 'exportfs', 'systemctl', 'rpcinfo', 'resize2fs', 'sync'])
    put(name, '');
  const disk = join(root, 'disk');
  execFileSync('truncate', ['-s', '64M', disk]);
  put('findmnt', 'exit 1');
  put('lsblk', `echo ${disk} holdfast-share`);
  put('blockdev', `stat -c %s ${disk}`);
  const moved = shareScript.replace(/\/(run|var|etc|srv|proc|sys)\//g, `${root}$&`);
  put('share', moved.replace('PATH=', `PATH=${root}/bin:`).replace('[ -b', '[ -f'));
  return {
    disk,
    root,
    run(clients: string[], version: number, before = '') {
      const command = shareCommand(clients, version).replace(shareProgram, `${root}/bin/share`);
      return spawnSync('sh', ['-c', before + command]).status;
    },
    served: () =>
      readFileSync(join(root, 'etc/exports.d/holdfast.exports'), 'utf8').match(/\S+(?=\()/g),
  };
}

it('a run that was delayed does not bring former clients back', () => {
  const { run, served } = guest();
  const former = ['192.0.2.7', '192.0.2.8'];
  expect([run(former, 9), served()]).toEqual([0, former]);
  expect([run(['192.0.2.9'], 10), run(former, 9), served()]).toEqual([0, 0, ['192.0.2.9']]);
  expect([run([], 11), run(former, 9), served()]).toEqual([0, 0, null]);
});

it('a list that cannot be written shuts no client out', () => {
  const { run, served } = guest();
  expect(run(['192.0.2.7'], 1)).toBe(0);
  const status = run(['192.0.2.7'], 1, "trap '' XFSZ; ulimit -f 0; ");
  expect([status, served()]).toEqual([shareFailures.exports[0], ['192.0.2.7']]);
});

it('a file system that has had an error fails the check, whatever its options say', () => {
  const { run, root } = guest();
  const folder = join(root, 'sys/fs/ext4/disk');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'errors_count'), '0\n');
  expect(run([], 1)).toBe(0);
  writeFileSync(join(folder, 'errors_count'), '1\n');
  expect(run([], 1)).toBe(shareFailures.readOnly[0]);
});

it('a new guest does not format a file system that has lost its start', () => {
  const { run, disk } = guest();
  execFileSync('/sbin/mkfs.ext4', ['-q', '-T', 'default', disk]);
  writeFileSync(disk, Buffer.alloc(2 ** 20), { flag: 'r+' });
  const before = readFileSync(disk);
  expect(run([], 1)).toBe(shareFailures.mount[0]);
  expect(readFileSync(disk).equals(before)).toBe(true);
});
