// What a real QEMU guest with a disk of 4 TiB remembers of its changes. Between two backups it always changes the same number
// of clusters, by writes, zeroes and a discard. Each backup must read about that much, and is restored and compared.

import { readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, expect, it, onTestFailed, onTestFinished } from 'vitest';
import { QmpClient } from '../../../src/qemu/qmp/qmp.ts';
import type { CreatedBackupReply } from '../../../src/schema/backup/create.ts';
import { RealCluster, until } from '../../e2e/support/real-cluster.ts';
import { clock, log } from '../../support/guests.ts';

const [KiB, MiB, GiB] = [2 ** 10, 2 ** 20, 2 ** 30];
const clusterBytes = 64 * KiB;
const cluster = new RealCluster();
afterAll(() => cluster.end());

const ask = (...args: string[]) => cluster.ask('host-1', ...args);
const repository = join(cluster.folder, 'repository');
/** By its offset, the byte that fills each cluster of disk1 that was ever written. */
const contents = new Map<number, number>();
let [id, host, rounds] = ['', 'host-1', 0];

const runFile = (name: string) => join(cluster.folder, host, 'data', 'run', id, name);

async function inGuest(command: string, args = {}): Promise<unknown> {
  const options = { clock, log, timeoutMs: 60_000 };
  const qmp = await QmpClient.connect(runFile('screen.sock'), options, { event() {}, closed() {} });
  return qmp.execute(command, args, 120_000).finally(() => qmp.close());
}

/** disk1 is a SATA disk, because QEMU 7.2 ends when its monitor writes zeroes to a disk in an I/O thread. */
async function io(request: string, offset: number, clusters: number, byte: number): Promise<void> {
  const line = `qemu-io -d virtio-disk1 "${request} -q ${offset} ${clusters * clusterBytes}"`;
  expect(await inGuest('human-monitor-command', { 'command-line': line })).toBe('');
  for (let at = 0; at < clusters; at++) contents.set(offset + at * clusterBytes, byte);
}

/** Changes new places all over the disk, and some of the old data. */
async function change(): Promise<void> {
  rounds += 1;
  for (const GiBs of [0, 1000, 4095]) {
    await io(`write -P ${rounds}`, GiBs * GiB + rounds * MiB, 8, rounds);
  }
  await io('write -z', 2 * GiB + rounds * MiB, 1, 0);
  await io('discard', 2 * GiB + (rounds + 0.5) * MiB, 1, 0);
}

async function guestRuns(on: string): Promise<void> {
  host = on;
  const { wrote } = cluster.reports(host, id);
  await until('the guest writes', () => cluster.reports(host, id).wrote > wrote);
}

const backUp = () =>
  cluster.json<CreatedBackupReply>('host-1', 'backup', 'create', 'db', '--to', repository);

async function expectRestored(backup: string): Promise<void> {
  await ask('backup', 'restore', backup, '--from', repository, '--as', backup);
  const path = join(cluster.folder, 'restored.raw');
  await ask('disk', 'export', `${backup}/disk1`, path);
  const file = await open(path);
  onTestFinished(() => file.close());
  for (const [offset, byte] of contents) {
    const { buffer } = await file.read(Buffer.alloc(clusterBytes), 0, clusterBytes, offset);
    expect(buffer.equals(Buffer.alloc(clusterBytes, byte)), `the cluster at ${offset}`).toBe(true);
  }
}

it('reads only the changes after migrations, snapshots, restarts and stops', async () => {
  await cluster.start(2, (config) => `${config}\ncapacity: {overcommitRatio: 1000}\n`);
  await ask(
    ...['vm', 'create', 'db', '--memory', '96MiB', '--boot', 'counter', '--policy', 'single'],
    ...['--unprotected', '--disk', '1MiB', '--disk', '4TiB,bus=sata'],
  );
  ({ id } = await cluster.api(host).vm('db'));
  onTestFailed(() => console.log(readFileSync(cluster.log(host), 'utf8').slice(-3000)));
  const start = (on: string) => ask('vm', 'start', 'db', '--on', on).then(() => guestRuns(on));
  await start('host-1');
  await io('write -P 200', 2 * GiB, 256, 200);
  expect((await backUp()).fullReads).toMatchObject([{ reason: 'first' }, { reason: 'first' }]);
  await change();
  const { readBytes: usualBytes } = await backUp();

  async function after(what: string, event: () => Promise<unknown>) {
    await change();
    await event();
    const backup = await backUp();
    console.log(`${backup.readBytes} bytes were read after ${what}, and ${usualBytes} without it`);
    expect(backup.fullReads, what).toEqual([]);
    expect(backup.readBytes, what).toBeLessThanOrEqual(2 * usualBytes);
    return backup;
  }
  const migrate = (to: string) => ask('vm', 'migrate', 'db', '--to', to).then(() => guestRuns(to));
  const stop = () => ask('vm', 'stop', 'db');

  await after('a migration', () => migrate('host-2'));
  await after('a stop, and a start elsewhere', () => stop().then(() => start('host-1')));
  await after('a snapshot', () => ask('snapshot', 'create', 'db', 'one'));
  await after('a migration with an overlay', () => migrate('host-2'));
  await after('its removal', () => ask('snapshot', 'remove', 'db', 'one'));
  await after('the death of its daemon', async () => {
    await cluster.killDaemon(host);
    await cluster.boot(host);
    await guestRuns(host);
  });
  await after('a suspend', () => ask('vm', 'suspend', 'db').then(() => start('host-1')));
  const last = await after('its own power-off', async () => {
    await inGuest('system_powerdown');
    await until('it is off', async () => (await cluster.api(host).vm('db')).power === 'off');
  });
  expect(last.consistency).toBe('offline');

  await start('host-2');
  await ask('vm', 'stop', 'db', '--force');
  expect(await ask('backup', 'create', 'db', '--to', repository)).toContain(
    'after a crash, a forced stop',
  );
  await expectRestored(last.id);
});
