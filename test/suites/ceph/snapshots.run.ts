// Snapshots, clones, backups and saved memory of a QEMU guest on a real Ceph, through the command line. The guest counts on
// its disk, and each boot reports the number that it finds there.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { readReports } from '../../../src/cli/demo/guest-reports.ts';
import { holdfast, run } from '../../../src/lab/program.ts';
import { cephLab, eventually } from '../../e2e/support/ceph-lab.ts';

const lab = cephLab('qemu');
let folder = '';
let id = '';
/** The disk had a number from this range when the snapshot `first` was taken. */
let first: Range = [0, 0];

type Range = readonly [least: number, most: number];

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ceph-snapshots-'));
});
afterAll(() => rm(folder, { recursive: true, force: true }));

const cli = (...args: string[]): Promise<string> =>
  run([process.execPath, holdfast, '--socket', lab().cluster.host('h1').socket, ...args]);

const idOf = async (name: string) => (await lab().cluster.client.vm(name)).id;
const counter = async () => lab().lastWrote(id, await lab().writes(id));

async function rbdSnapshots(): Promise<string[]> {
  const listed = await lab().ceph.rbd('snap', 'ls', `holdfast-${id}-disk0`, '--format', 'json');
  return (JSON.parse(listed) as { name: string }[]).map(({ name }) => name);
}

/** Runs the command, and lets the guest count well beyond it. */
async function during(...args: string[]): Promise<Range> {
  const least = await counter();
  await cli(...args);
  const most = await counter();
  await eventually(async () => expect(await counter()).toBeGreaterThan(most + 5));
  return [least, most];
}

async function expectBootedAt(vm: string, [least, most]: Range): Promise<void> {
  const host = lab().cluster.host(await lab().writes(vm));
  const { reads, damage } = await readReports([host.runDir], vm);
  expect(damage).toEqual([]);
  expect(reads.at(-1)).toBeGreaterThanOrEqual(least);
  expect(reads.at(-1)).toBeLessThanOrEqual(most);
}

async function expectCopy(name: string, range: Range): Promise<void> {
  await expectBootedAt(await idOf(name), range);
  await cli('vm', 'stop', name, '--force');
  await cli('vm', 'remove', '--purge', name);
}

it('snapshots a running VM with disks of both kinds, and reverts it after a migration', async () => {
  const disks = ['ceph', 'builtin'].map((storage) => ({ sizeBytes: 2 ** 24, storage }));
  id = await lab().startVm('web', 'h2', { disks });
  first = await during('snapshot', 'create', 'web', 'first');
  await during('snapshot', 'create', 'web', 'second');
  expect(await rbdSnapshots()).toHaveLength(2);
  await cli('vm', 'migrate', 'web', '--to', 'h3');
  const latest = await counter();
  await cli('snapshot', 'revert', 'web', 'first', '--remove-later', '--yes');
  await expectBootedAt(id, first);
  await cli('vm', 'stop', 'web', '--force');
  await cli('bin', 'restore', 'web');
  await cli('vm', 'start', 'web', '--on', 'h3');
  await expectBootedAt(id, [latest, Infinity]);
  await cli('bin', 'purge', 'web');
  await cli('snapshot', 'revert', 'web', 'first', '--remove-later', '--purge');
  await expectBootedAt(id, first);
  await eventually(async () => expect(await rbdSnapshots()).toHaveLength(1));
});

it('clones the running VM, and its snapshot into the built-in store', async () => {
  await expectCopy('now', await during('vm', 'clone', 'web', 'now', '--start'));
  await cli('vm', 'clone', 'web', 'then', '--snapshot', 'first', '--storage', 'builtin', '--start');
  await expectCopy('then', first);
});

it('serves the RBD snapshot of the running VM over NBD', async () => {
  const [socket, served, exported] = ['nbd.sock', 'served', 'exported'].map((name) =>
    join(folder, name),
  ) as [string, string, string];
  const command = ['disk', 'serve', 'web/disk0', '--snapshot', 'first', '--socket', socket];
  const server = spawn(process.execPath, [
    holdfast,
    '--socket',
    lab().cluster.host('h3').socket,
    ...command,
  ]);
  onTestFinished(() => void server.kill('SIGKILL'));
  await eventually(() => run(['nbdcopy', `nbd+unix:///?socket=${socket}`, served]));
  server.kill('SIGINT');
  await once(server, 'exit');
  await lab().ceph.rbd('export', `holdfast-${id}-disk0@${(await rbdSnapshots())[0]}`, exported);
  await run(['cmp', served, exported]);
});

it('backs the running VM up twice, and restores the second backup', async () => {
  const repository = join(folder, 'repository');
  await cli('backup', 'create', 'web', '--to', repository);
  const range = await during('backup', 'create', 'web', '--to', repository);
  const listed = await cli('backup', 'list', '--from', repository, '-o', 'json');
  const backups = JSON.parse(listed) as { id: string }[];
  await cli('backup', 'restore', backups[1]!.id, '--from', repository, '--as', 'restored');
  expect((await lab().cluster.client.vm('restored')).spec.disks[0]).toMatchObject({
    storage: 'ceph',
  });
  await cli('vm', 'start', 'restored');
  await expectCopy('restored', range);
});

it('resumes the suspended guest on another host, without a boot', async () => {
  const before = await counter();
  await cli('vm', 'suspend', 'web');
  await cli('vm', 'resume', 'web', '--on', 'h1');
  expect(await counter()).toBeGreaterThan(before);
  expect(await readReports([lab().cluster.host('h1').runDir], id)).toMatchObject({
    reads: [],
    damage: [],
  });
});

it('reverts to a snapshot with memory after a failover, without a boot', async () => {
  await during('snapshot', 'create', 'web', 'live', '--memory');
  await lab().reboot('h1');
  const host = lab().cluster.host(await lab().writes(id));
  const { reads } = await readReports([host.runDir], id);
  await cli('snapshot', 'revert', 'web', 'live', '--yes');
  expect(await lab().writes(id)).toBe(host.name);
  expect(await readReports([host.runDir], id)).toMatchObject({ reads, damage: [] });
  await cli('snapshot', 'remove', 'web', 'live', '--purge');
});

it('removes a snapshot, and then the VM with another one', async () => {
  await cli('snapshot', 'remove', 'web', 'first', '--purge');
  expect(await rbdSnapshots()).toEqual([]);
  await cli('vm', 'stop', 'web', '--force');
  await cli('snapshot', 'create', 'web', 'last');
  await cli('vm', 'remove', '--purge', 'web');
  expect(await lab().provider.list()).toEqual([]);
});
