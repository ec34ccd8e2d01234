// The worst day, with the commands that a user types: the bucket is emptied with the cluster's own credentials, and the
// cluster is destroyed. It needs the image of `make debian-image`.

import { expect, test } from 'vitest';
import { RealCluster, until } from '../../e2e/support/real-cluster.ts';
import { prepareSqliteGuest, sqliteReports } from '../../e2e/support/sqlite-guest.ts';
import { cleanUp } from '../../support/clean-up.ts';
import { addCommand, withMinio } from './fixture.ts';
import { deleteEverything } from './minio.ts';

const newBucket = withMinio();
const host = 'host-1';

/** Returns what the guest reports. */
async function startDatabase(cluster: RealCluster) {
  await cluster.ask(host, 'vm', 'start', 'db');
  const { id } = await cluster.api(host).vm('db');
  const reports = () => sqliteReports(cluster, host, id);
  await until('the guest boots', () => reports().boots.length > 0);
  return reports;
}

test('a new cluster restores a database from a locked bucket in which everything was deleted', async () => {
  const { at, bucket } = await newBucket({ lockDays: 1 });
  const [lost, fresh] = [new RealCluster(), new RealCluster()];
  cleanUp(() => Promise.all([lost.end(), fresh.end()]));
  const guest = await prepareSqliteGuest(fresh.folder);
  const add = addCommand(at, fresh.folder);

  await lost.start(1, guest.withKernel);
  await lost.ask(host, ...add, '--lock-days', '1');
  await lost.ask(host, 'vm', 'create', 'db', ...guest.options, '--allow-degraded');
  const reports = await startDatabase(lost);
  const lastRow = (): number => reports().committed.at(-1) ?? 0;
  const backUp = () => lost.json<{ id: string }>(host, 'backup', 'create', 'db', '--to', 'offsite');
  await backUp();
  const committed = lastRow() + 5;
  await until('the guest commits', () => lastRow() >= committed);
  const { id } = await backUp();

  const pruned = await lost.ask(
    host,
    'backup',
    'prune',
    '--from',
    'offsite',
    '--keep-last',
    '1',
    '--yes',
  );
  expect(pruned).toMatch(/Object Lock keeps 1 backup.*Removed 0 backups/s);
  await deleteEverything(bucket);
  expect([...(await bucket.list('')).values()].filter(({ current }) => current)).toEqual([]);
  await lost.end();

  await fresh.start(1, guest.withKernel);
  await fresh.ask(host, ...add);
  expect(await fresh.ask(host, 'backup', 'list', '--from', 'offsite')).toContain(id);
  await fresh.ask(
    host,
    'backup',
    'restore',
    id,
    '--from',
    'offsite',
    '--identity=keep',
    '--allow-degraded',
  );
  const [found] = (await startDatabase(fresh))().boots;
  expect(found).toMatchObject({ check: 'ok', last: found?.rows });
  expect(found?.rows).toBeGreaterThanOrEqual(committed);
});
