// A QEMU guest with a raw file and a compressed qcow2 image: backups across a start and a migration, a clone, and moves
// while it is off.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { RealCluster, until } from '../../e2e/support/real-cluster.ts';
import { askQemu } from '../../machine/qemu/hardware-support.ts';
import { stallWorker } from './stalled-worker.ts';

const MiB = 2 ** 20;
const cluster = new RealCluster();
afterAll(() => cluster.end());

const ask = (...args: string[]) => cluster.ask('host-1', ...args);
const file = (name: string) => join(cluster.folder, name);
const repository = file('repository');
const contents = [randomBytes(2 * MiB + 512), Buffer.from(randomBytes(24 * MiB).toString('hex'))];

async function write(host: string, disk: number, offset: number): Promise<void> {
  const { id } = await cluster.api(host).vm('db');
  const screenSocket = join(cluster.folder, host, 'data', 'run', id, 'screen.sock');
  const device = `/machine/peripheral/virtio-disk${disk}/virtio-backend`;
  const command = { 'command-line': `qemu-io -d ${device} "write -q -P 7 ${offset} 4096"` };
  expect(await askQemu({ screenSocket }, 'human-monitor-command', command)).toBe('');
  contents[disk].fill(7, offset, offset + 4096);
}

async function backUp(meanwhile = async () => {}) {
  const api = cluster.api('host-1');
  const begun = await api.call('POST /v1/vms/:vm/backups', { vm: 'db', body: { repository } });
  await meanwhile();
  await until('the backup ends', async () => (await api.task(begun)).endedAt !== null);
  const { error, result } = await api.task(begun);
  expect(error).toBeNull();
  return result!;
}

async function expectContents(vm: string): Promise<void> {
  for (const [index, bytes] of contents.entries()) {
    await ask('disk', 'export', `${vm}/disk${index}`, file('exported.raw'), '--force');
    const exported = readFileSync(file('exported.raw')).subarray(0, bytes.length);
    expect(exported.equals(bytes), `${vm}/disk${index}`).toBe(true);
  }
}

it('backs up, clones and moves disks at paths', async () => {
  // Long timings, so that a busy machine causes no failover.
  const timings = '{leaseDuration: 20s, suspectAfter: 8s, failAfter: 12s, componentTimeout: 8s}';
  await cluster.start(3, (config) => `${config}timings: ${timings}\n`);
  writeFileSync(file('a.raw'), contents[0]);
  writeFileSync(file('b.raw'), contents[1]);
  execFileSync('qemu-img', ['convert', '-c', '-O', 'qcow2', file('b.raw'), file('b.qcow2')]);
  const disks = ['a.raw', 'b.qcow2'].flatMap((name) => ['--disk', `path=${file(name)}`]);
  await ask('vm', 'create', 'db', '--memory', '96MiB', '--boot', 'disk', ...disks);

  const first = await backUp(async () => {
    await stallWorker(cluster, 'host-1'); // the start cancels it, and its daemon then kills it
    const api = cluster.api('host-3');
    await until('it is read', async () => JSON.stringify(await api.vm('db')).includes('backed up'));
    await api.call('POST /v1/vms/:vm/start', { vm: 'db', body: { on: 'host-2' } });
  });
  expect(first).toMatchObject({ consistency: 'crash', incremental: false });

  await write('host-2', 1, 5 * MiB);
  await ask('vm', 'migrate', 'db', '--to', 'host-3');
  await write('host-3', 0, MiB);
  const second = await backUp();
  expect(second).toMatchObject({ incremental: true });
  expect(second.readBytes).toBeLessThan(MiB);
  await ask('backup', 'restore', second.id, '--from', repository, '--as', 'restored');
  await expectContents('restored');
  await ask('vm', 'clone', 'db', 'clone');
  await expectContents('clone');

  await ask('vm', 'stop', 'db', '--force');
  const third = await backUp();
  expect(third).toMatchObject({ consistency: 'offline' });
  await ask('backup', 'restore', third.id, '--from', repository, '--as', 'offline');
  await expectContents('offline');
  await ask('disk', 'move', 'db/disk0', '--to', 'builtin');
  await ask('disk', 'move', 'db/disk0', '--to', file('c.raw'));
  await ask('disk', 'move', 'db/disk1', '--to', file('d.raw'));
  expect(readFileSync(file('c.raw')).subarray(0, contents[0].length).equals(contents[0])).toBe(
    true,
  );
  expect(readFileSync(file('d.raw')).equals(contents[1])).toBe(true);
  expect(readdirSync(cluster.folder).filter((name) => name.includes('.holdfast-'))).toEqual([]);
  await ask('vm', 'start', 'db');
});
