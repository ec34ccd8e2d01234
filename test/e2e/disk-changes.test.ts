// Disks are added to a writing QEMU guest, grown and removed, with a restart of its daemon and a migration in between.
// The guest reports the disks that it can read, and those that have grown.
//
// @coveredBy test/virtual/cluster/vm/disk-changes.test.ts
// @coveredBy test/e2e/mixed.test.ts

import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { RealCluster, until } from './support/real-cluster.ts';

const MiB = 2 ** 20;
const cluster = new RealCluster();
afterAll(() => cluster.end());

it('adds, grows and removes disks under a guest that never restarts', async () => {
  await cluster.start(2);
  const api = cluster.api('host-2');
  const policy = { failuresToTolerate: 0, stripes: 1 };
  const disks = [{ sizeBytes: 16 * MiB }];
  const hosts = ['host-2'];
  // Unprotected, so that it waits for its daemon however slowly that restarts.
  const vm = { name: 'db', memoryBytes: 96 * MiB, protected: false };
  const { id } = await api.call('POST /v1/vms', { body: { ...vm, disks, policy, hosts } });
  const ask = (...args: string[]) => cluster.ask('host-2', ...args);
  const reports = (host: string, line: string) =>
    until(`the guest reports ${line}`, () => {
      const lines = cluster.said(host, id).match(/^holdfast: (disks|grew) .*\d/gm);
      return lines?.at(-1) === `holdfast: ${line}`;
    });
  await ask('vm', 'start', 'db', '--on', 'host-1');
  await until('the guest writes', () => cluster.reports('host-1', id).wrote > 0);

  expect(await ask('disk', 'add', 'db', '8MiB,scratch=yes')).toContain('Added disk1 to VM db');
  await reports('host-1', 'disks disk0 disk1');
  const file = join(cluster.folder, 'data.img');
  writeFileSync(file, Buffer.alloc(MiB));
  await ask('disk', 'add', 'db', `path=${file}`);
  await reports('host-1', 'disks disk0 disk1 disk2');

  await cluster.stopDaemon('host-1');
  await cluster.boot('host-1');
  const { wrote } = cluster.reports('host-1', id);
  await until('the guest writes again', () => cluster.reports('host-1', id).wrote > wrote + 1);
  await ask('disk', 'resize', 'db/disk1', '32MiB');
  await reports('host-1', `grew disk1 ${32 * MiB}`);
  await ask('disk', 'remove', 'db/disk1');
  await reports('host-1', 'disks disk0 disk2');

  await ask('vm', 'migrate', 'db', '--to', 'host-2');
  const copyOf = (path: string) =>
    ask('disk', 'add', 'db', `from=${path},format=raw,policy=single`);
  await expect(copyOf(file)).rejects.toThrow('in use by another program');
  writeFileSync(`${file}.other`, Buffer.alloc(MiB));
  await copyOf(`${file}.other`);
  await reports('host-2', 'disks disk0 disk3 disk2'); // by device name: disk3 has become vdb
  await ask('disk', 'remove', 'db/disk2');
  await reports('host-2', 'disks disk0 disk3');
  await ask('snapshot', 'create', 'db', 'one');
  await ask('disk', 'remove', 'db/disk3');
  await reports('host-2', 'disks disk0');
  await ask('bin', 'restore', 'db/disk3');
  await reports('host-2', 'disks disk0 disk3');
  await ask('snapshot', 'remove', 'db', 'one');

  expect(existsSync(file)).toBe(true);
  const { objects } = await api.vm('db');
  expect(objects.flatMap((it) => (it.kind === 'disk' ? it.name : []))).toEqual(['disk0', 'disk3']);
  const said = cluster.said('host-1', id) + cluster.said('host-2', id);
  expect(said.match(/^holdfast: read \d/gm)).toHaveLength(1);
  expect(said).not.toMatch(/^holdfast: (error (write|flush|read at)|verify bad)/m);
});
