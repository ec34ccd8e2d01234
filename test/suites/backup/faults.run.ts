// Backups of a writing QEMU guest, whose disks are in an I/O thread. Whatever happens to the worker or the daemon in the
// middle of one, the guest goes on. The test writes known data through the guest's devices, with its second monitor.

import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { QmpClient } from '../../../src/qemu/qmp/qmp.ts';
import { RealCluster, until } from '../../e2e/support/real-cluster.ts';
import { clock, log } from '../../support/guests.ts';
import { stallWorker } from './stalled-worker.ts';

const MiB = 2 ** 20;
const host = 'host-1';
const cluster = new RealCluster();
afterAll(() => cluster.end());

const ask = (...args: string[]) => cluster.ask(host, ...args);
const repository = join(cluster.folder, 'repository');
/** What the guest's disk1 and disk2 have now. */
const contents = { disk1: Buffer.alloc(48 * MiB), disk2: Buffer.alloc(2 * MiB) };
const copyOfContents = () => Object.values(contents).map((bytes) => Buffer.from(bytes));
let id = '';
let writes = 0;

const runFile = (name: string) => join(cluster.folder, host, 'data', 'run', id, name);
const hasFilters = () => readFileSync(runFile('launch.json'), 'utf8').includes('viewRoots');

async function write(disk: keyof typeof contents, offset: number, length: number): Promise<void> {
  const options = { clock, log, timeoutMs: 60_000 };
  const qmp = await QmpClient.connect(runFile('screen.sock'), options, { event() {}, closed() {} });
  const device =
    disk === 'disk1' ? '/machine/peripheral/virtio-disk1/virtio-backend' : 'virtio-disk2';
  const command = `qemu-io -d ${device} "write -q -P ${++writes} ${offset} ${length}"`;
  expect(await qmp.execute('human-monitor-command', { 'command-line': command })).toBe('');
  qmp.close();
  contents[disk].fill(writes, offset, offset + length);
}

async function guestWrites(): Promise<void> {
  const { wrote } = cluster.reports(host, id);
  await until('the guest writes', () => cluster.reports(host, id).wrote > wrote + 1);
}

/** Begins a backup, and stops its worker before that has read much. */
async function stalledBackup() {
  const api = cluster.api(host);
  await until('the last view is gone', () => !hasFilters());
  const begun = await api.call('POST /v1/vms/:vm/backups', { vm: 'db', body: { repository } });
  return { worker: await stallWorker(cluster, host), ended: () => endOf(begun.id) };
}

async function endOf(task: string) {
  const state = () => cluster.api(host).call('GET /v1/tasks/:id', { id: task });
  await until('the backup ends', async () => (await state()).endedAt !== null);
  return state();
}

async function expectRestored(backup: string, expected: readonly Buffer[]): Promise<void> {
  await ask('backup', 'restore', backup, '--from', repository, '--as', backup);
  for (const [index, bytes] of expected.entries()) {
    const file = join(cluster.folder, 'restored.raw');
    await ask('disk', 'export', `${backup}/disk${index + 1}`, file, '--force');
    expect(readFileSync(file).equals(bytes), `disk${index + 1} of ${backup}`).toBe(true);
  }
}

const backUp = () =>
  cluster.json<{ id: string; readBytes: number }>(
    host,
    'backup',
    'create',
    'db',
    '--to',
    repository,
  );

it('backs up one instant of a guest that outlives the worker and the daemon', async () => {
  await cluster.start(1);
  const image = join(cluster.folder, 'data.raw');
  randomBytes(32 * MiB).copy(contents.disk1);
  writeFileSync(image, contents.disk1);
  const disks = ['8MiB', `from=${image},format=raw`, '2MiB,bus=sata'];
  await ask(
    ...['vm', 'create', 'db', '--memory', '96MiB', '--boot', 'counter', '--policy', 'single'],
    ...['--unprotected', ...disks.flatMap((disk) => ['--disk', disk])],
  );
  ({ id } = await cluster.api(host).vm('db'));
  await ask('vm', 'start', 'db');
  await guestWrites();
  const guest = cluster.guestOf(host, id);

  const killed = await stalledBackup();
  process.kill(killed.worker, 'SIGKILL');
  expect((await killed.ended()).error?.message).toContain('The backup worker has exited');

  const orphaned = await stalledBackup();
  await cluster.killDaemon(host);
  process.kill(orphaned.worker, 'SIGKILL');
  await cluster.boot(host);
  await guestWrites();

  // The first to complete, on a chain. What is written meanwhile is not in it.
  await ask('snapshot', 'create', 'db');
  await write('disk1', 30 * MiB, MiB);
  const first = copyOfContents();
  const slow = await stalledBackup();
  await write('disk1', 29 * MiB + 512, 4 * MiB);
  await write('disk2', MiB, 4096);
  await guestWrites();
  process.kill(slow.worker, 'SIGCONT');
  const { result, error } = await slow.ended();
  expect(error).toBeNull();
  expect(result).toMatchObject({ consistency: 'crash', incremental: false });
  await expectRestored((result as { id: string }).id, first);

  await write('disk1', 40 * MiB, 4096);
  const second = await backUp();
  expect(second).toMatchObject({ incremental: true });
  expect(second.readBytes).toBeLessThan(16 * MiB);
  await expectRestored(second.id, copyOfContents());

  await guestWrites();
  expect(cluster.guestOf(host, id)).toBe(guest);
  expect(cluster.said(host, id)).not.toMatch(/^holdfast: (error|verify bad)/m);
  expect(await cluster.json(host, 'backup', 'list', '--from', repository)).toHaveLength(2);
});
