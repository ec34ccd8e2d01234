// A database in a Debian guest through a snapshot, backups, a failover, a restore, a revert and a suspend, with the commands
// that a user types. It needs the image of `make debian-image`.

import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { image, MINUTE_MS } from './support/debian-guest.ts';
import { RealCluster, until } from './support/real-cluster.ts';
import { prepareSqliteGuest, sqliteReports } from './support/sqlite-guest.ts';

interface Backup {
  readonly id: string;
  readonly consistency: string;
  readonly storedBytes: number;
}

/** The VM `db` on one host. */
class Database {
  readonly host: string;
  readonly reports: () => ReturnType<typeof sqliteReports>;

  constructor(cluster: RealCluster, host: string, id: string) {
    this.host = host;
    this.reports = () => sqliteReports(cluster, host, id);
  }

  get last(): number {
    return this.reports().committed.at(-1) ?? 0;
  }

  /** Waits for some more commits, and returns the last row. */
  async commits(): Promise<number> {
    const count = () => this.reports().committed.length;
    const before = count();
    await until(`the guest commits on ${this.host}`, () => count() >= before + 5);
    return this.last;
  }

  /** Waits for a boot, and returns the number of rows in its database, which must be intact. */
  async rowsAtBoot(index: number): Promise<number> {
    await until(`the guest boots on ${this.host}`, () => this.reports().boots.length > index);
    const { rows = -1, last, check } = this.reports().boots[index] ?? {};
    expect({ rows, check }).toEqual({ rows: last, check: 'ok' });
    return rows;
  }
}

/** The real guest agent, through a host that does not run the VM. */
async function checkAgent(cluster: RealCluster): Promise<void> {
  const command = ['--socket', cluster.socket('host-3'), 'vm', 'agent', 'db', '--timeout', '2m'];
  const agent = (...args: string[]) => cluster.run(...command, ...args);
  expect((await agent('ping')).out).toMatch(/version \d/);
  const large = await agent('exec', '--', 'sh', '-c', 'yes | head -c 2000000; exit 3');
  expect(large.err).toMatch(/truncated.*exited with code 3/s);
  expect([large.status, large.out.length]).toEqual([1, 256 * 1024]);

  const file = join(cluster.folder, 'password');
  writeFileSync(file, 'new secret');
  expect((await agent('exec', '--input-file', file, 'cat')).out).toBe('new secret');
  expect(await agent('set-password', 'nobody', '--password-file', file)).toMatchObject({
    status: 0,
    err: '',
  });
  expect((await agent('exec', 'grep', 'nobody', '/etc/shadow')).out).toMatch(/^nobody:\$/);
}

test('a database keeps its rows through a snapshot, backups, a failover, a restore and a suspend', {
  timeout: 15 * MINUTE_MS,
}, async ({ onTestFinished }) => {
  expect(existsSync(image), 'run `make debian-image` first').toBe(true);
  const [cluster, fresh] = [new RealCluster(), new RealCluster()];
  onTestFinished(async () => void (await Promise.all([cluster.end(), fresh.end()])));
  const guest = await prepareSqliteGuest(fresh.folder);
  const repository = join(fresh.folder, 'backups');
  const ask = (...args: string[]) => cluster.ask('host-3', ...args);
  const show = () => cluster.api('host-3').vm('db');
  const backUp = () => cluster.json<Backup>('host-3', 'backup', 'create', 'db', '--to', repository);

  await cluster.start(3, guest.withKernel);
  await cluster.ask(
    'host-1',
    'vm',
    'create',
    'db',
    ...guest.options,
    '--storage-hosts',
    'host-1,host-2,host-3',
  );
  await ask('vm', 'start', 'db', '--on', 'host-1');
  const { id } = await show();
  const first = new Database(cluster, 'host-1', id);
  expect(await first.rowsAtBoot(0)).toBe(0);

  const beforeSnapshot = await first.commits();
  await ask('snapshot', 'create', 'db', 'early');
  const afterSnapshot = await first.commits();
  await checkAgent(cluster);
  const full = await backUp();
  await first.commits();

  await until('HA protects it', async () => (await show()).protection.status === 'protected');
  cluster.cutPower('host-1');
  const beforeFailure = first.last;
  await until('it has failed over', async () => /host-[23]/.test((await show()).host ?? ''));
  await cluster.boot('host-1');
  const second = new Database(cluster, (await show()).host ?? '', id);
  expect(await second.rowsAtBoot(0)).toBeGreaterThanOrEqual(beforeFailure);

  const beforeBackup = await second.commits();
  const later = await backUp();
  expect(later.storedBytes).toBeLessThan(full.storedBytes / 10);
  // On a loaded machine the guest agent may be too slow for one of them.
  expect([full.consistency, later.consistency]).toContain('filesystem');
  const afterBackup = await second.commits();

  await ask('snapshot', 'revert', 'db', 'early', '--yes');
  const reverted = await second.rowsAtBoot(1);
  expect(reverted).toBeGreaterThanOrEqual(beforeSnapshot);
  expect(reverted).toBeLessThan(afterSnapshot);

  // It continues where it was, without a boot.
  await second.commits();
  await ask('vm', 'suspend', 'db');
  const suspended = second.last;
  const third = new Database(cluster, second.host === 'host-2' ? 'host-3' : 'host-2', id);
  await ask('vm', 'resume', 'db', '--on', third.host);
  await third.commits();
  expect(third.reports().boots).toEqual([]);
  // The suspend may have cut the report of one row in two.
  expect([suspended + 1, suspended + 2]).toContain(third.reports().committed[0]);

  // The new cluster has nothing but the repository.
  await cluster.end();
  await fresh.start(1, guest.withKernel);
  const tested = await fresh.json('host-1', 'backup', 'test', 'db', '--from', repository);
  expect(tested).toMatchObject({ backup: later.id, hasScreenshot: true });
  await fresh.ask(
    'host-1',
    'backup',
    'restore',
    later.id,
    '--from',
    repository,
    '--identity=keep',
    '--allow-degraded',
  );
  await fresh.ask('host-1', 'vm', 'start', 'db');
  const restored = new Database(fresh, 'host-1', (await fresh.api('host-1').vm('db')).id);
  const rows = await restored.rowsAtBoot(0);
  expect(rows).toBeGreaterThanOrEqual(beforeBackup);
  expect(rows).toBeLessThan(afterBackup);
});
