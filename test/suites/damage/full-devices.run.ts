// Rebuilds on small real file systems that lack space or inodes. The disk is thin, and only host-2 can take its second replica.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import {
  patienceMs,
  RealCluster,
  until,
  withProcessGuests,
} from '../../e2e/support/real-cluster.ts';
import { serveWithin } from './support/served-disk.ts';

const MiB = 2 ** 20;
const hosts = ['host-1', 'host-2', 'host-3'];
const data = randomBytes(8 * MiB);
const cluster = new RealCluster();
const deviceOf = (host: string): string => join(cluster.folder, `device-of-${host}`);
const target = deviceOf('host-2');
const filler = join(target, 'filler');
const mounted: string[] = [];
const repair = () => cluster.api('host-3').call('GET /v1/cluster/repair');
const replicaFiles = (): string[] =>
  readdirSync(target, { recursive: true, encoding: 'utf8' })
    .filter((name) => /\.(data|head)$/.test(name))
    .map((name) => join(target, name));

beforeAll(async () => {
  await cluster.start(3, withProcessGuests);
  for (const host of hosts.slice(0, 2)) {
    const folder = deviceOf(host);
    mkdirSync(folder);
    execFileSync('mount', [
      '-t',
      'tmpfs',
      '-o',
      'size=128m,nr_inodes=64,mode=700',
      'hf-test',
      folder,
    ]);
    mounted.push(folder);
    await cluster.stopDaemon(host);
    const config = join(cluster.folder, host, 'config.yaml');
    const added = await cluster.run(
      'host',
      'add-device',
      folder,
      '--class',
      'fast',
      '--config',
      config,
    );
    if (added.status !== 0) throw new Error(added.err);
    await cluster.boot(host);
  }
  const api = cluster.api('host-1');
  await until(
    'the devices are known',
    async () =>
      (await api.hosts())
        .flatMap(({ devices = [] }) => devices)
        .filter(({ freeBytes }) => freeBytes > 0).length === 5,
  );
  const policy = { failuresToTolerate: 1, stripes: 1, deviceClass: 'fast' } as const;
  const disks = [{ sizeBytes: 100 * MiB, policy }];
  await api.call('POST /v1/vms', { body: { name: 'db', memoryBytes: 16 * MiB, disks, hosts } });
  const { client } = await serveWithin(patienceMs, cluster, 'host-1', { vm: 'db', disk: 'disk0' });
  await client.write(0, data, true);
  client.close();
}, patienceMs);

afterAll(async () => {
  for (const folder of mounted) execFileSync('umount', ['--lazy', folder]);
  await cluster.end();
});

function takeSpace(sizeMiB: number): void {
  writeFileSync(join(filler, 'large'), Buffer.alloc(sizeMiB * MiB));
}

function takeInodes(left: number): void {
  expect(() => {
    for (let count = 0; count < 64; count += 1) writeFileSync(join(filler, `${count}`), '');
  }).toThrow('ENOSPC');
  for (let count = 0; count < left; count += 1) rmSync(join(filler, `${count}`));
}

it.each([
  ['too little space for the data', () => takeSpace(117)],
  ['no inode', () => takeInodes(0)],
  ['an inode for only one file of a replica', () => takeInodes(1)],
])('a rebuild waits for a device with %s, and says so', async (_what, fill) => {
  await cluster.stopDaemon('host-2');
  await until('the replica is evicted', async () => {
    const disk = await cluster
      .api('host-1')
      .call('GET /v1/objects/:object', { object: 'db/disk0' });
    return disk.inSync.length === 1;
  });
  for (const file of replicaFiles()) rmSync(file);
  mkdirSync(filler, { recursive: true });
  fill();
  await cluster.boot('host-2');
  await until(
    'the repair waits for space',
    async () => (await repair()).waits[0]?.reason === 'space',
  );
  expect(await cluster.ask('host-3', 'cluster', 'status')).toMatch('repair waits for free space');

  for (const name of readdirSync(filler)) rmSync(join(filler, name));
  // There is room for the disk's data now, but not for its size.
  takeSpace(80);
  await until('the disk is redundant', async () => (await repair()).disks === 0);
  const copies = replicaFiles().filter((file) => file.endsWith('.data'));
  expect(copies.map((file) => data.equals(readFileSync(file).subarray(0, data.length)))).toEqual([
    true,
  ]);
});
