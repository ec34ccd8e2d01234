// A host's further devices on real daemons: an operator adds them, a policy asks for them, and one that vanishes
// under a running daemon takes with it what is on it and nothing else, while a client writes. A folder that
// is moved away stands for a file system that was unmounted: files that are open still take writes.
//
// @coveredBy test/virtual/cluster/devices/devices.test.ts
// @coveredBy test/machine/platform/devices.test.ts

import { cpSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type ApiClient, createClient } from '../../src/api/client/client.ts';
import type { ObjectReply } from '../../src/schema/storage/storage.ts';
import type { GenerationFile } from '../../src/storage/devices/generation.ts';
import { difference } from '../suites/crash/copies.ts';
import { DiskLoad } from '../suites/crash/disk-load.ts';
import { Findings } from '../suites/crash/findings.ts';
import { SeededRandom } from '../support/seeded-random.ts';
import { RealCluster, until } from './support/real-cluster.ts';

const MiB = 1024 * 1024;
const hosts = ['host-1', 'host-2', 'host-3'];
const withDevice = ['host-1', 'host-2'];
const findings = new Findings();
const sizeBytes = 16 * MiB;
let cluster: RealCluster;
let client: ApiClient;
let load: DiskLoad;

const place = (host: string): string => join(cluster.folder, host, 'nvme');
const addDevice = (host: string, ...flags: string[]) => {
  const config = join(cluster.folder, host, 'config.yaml');
  const what = ['--class', 'fast', '--config', config, ...flags];
  return cluster.run('host', 'add-device', place(host), ...what);
};

beforeAll(async () => {
  cluster = new RealCluster();
  await cluster.start(3, (config) => `${config}\ntimings:\n  generationInterval: 2s\n`);
  client = createClient([cluster.socket('host-1')]);
  await Promise.all(
    withDevice.map(async (host) => {
      mkdirSync(place(host));
      expect(await addDevice(host)).toMatchObject({
        status: 1,
        err: expect.stringContaining('Nothing is mounted at'),
      });
      expect(await addDevice(host, '--skip-mount-check')).toMatchObject({
        status: 0,
        out: expect.stringContaining('Restart the daemon'),
      });
      await cluster.killDaemon(host);
      await cluster.boot(host);
    }),
  );
  const policy = { failuresToTolerate: 1, stripes: 1 };
  await cluster.ask(
    'host-3',
    ...'policy create quick --failures-to-tolerate 1 --class fast'.split(' '),
  );
  await until('the policy is known', async () =>
    (await client.call('GET /v1/policies')).some(({ name }) => name === 'quick'),
  );
  await client.call('POST /v1/vms', {
    body: {
      name: 'db',
      memoryBytes: 96 * MiB,
      disks: [
        { sizeBytes, policy: 'quick' },
        { sizeBytes, policy },
      ],
      hosts,
    },
  });
  load = new DiskLoad({
    folder: cluster.folder,
    vm: 'db',
    number: 1,
    sizeBytes,
    isThick: false,
    findings,
    random: new SeededRandom(1),
    anyHost: () => ({ host: 'host-1', client }),
  });
  load.start();
  await written(100);
});
afterAll(async () => {
  await load.end();
  await cluster.end();
});

/** So many writes more than now. */
async function written(more: number): Promise<void> {
  const before = findings.of('writes acknowledged');
  await until('the client writes', () => findings.of('writes acknowledged') >= before + more);
}

async function copies(disk: 'disk0' | 'disk1'): Promise<string[]> {
  const { components } = await client.call('GET /v1/objects/:object', { object: `db/${disk}` });
  return components.map(({ host, device, state }) => `${host} ${device} ${state}`).sort();
}

const usual = ['host-1 main active', 'host-2 main active'];
const quick = () => withDevice.map((host) => `${host} ${place(host)} active`);

/** The copy on this host's device does not count, and every other does, as do all votes. */
async function losesOnlyIts(host: string): Promise<void> {
  await until(`the disk does without the copy on ${host}, and all else is there`, async () => {
    const { inSync, votes } = await client.call('GET /v1/objects/:object', { object: 'db/disk0' });
    return (
      inSync.length === 1 &&
      votes.every(({ state }) => state === 'reachable') &&
      (await copies('disk0')).includes(`${host} ${place(host)} degraded`)
    );
  });
  expect(await copies('disk1')).toEqual(usual);
  expect(await problem(host)).not.toBeNull();
  await written(50);
}

async function problem(host: string): Promise<string | null> {
  const found = (await client.hosts()).find(({ name }) => name === host);
  return found?.devices[1]?.problem ?? null;
}

/** Both copies count, on these very devices, and hold the same bytes, which are what was written. */
async function isWhole(): Promise<void> {
  await until('both copies count', async () =>
    (await copies('disk0')).every((one) => one.endsWith('active')),
  );
  expect(await copies('disk0')).toEqual(quick());
  await load.quiet(true);
  const object: ObjectReply = await client.call('GET /v1/objects/:object', { object: 'db/disk0' });
  expect(difference(cluster.folder, object)).toBe(null);
  expect(findings.violations).toEqual([]);
  load.resume();
}

it('are used by policies of their class, and shown', async () => {
  expect(await copies('disk0')).toEqual(quick());
  expect(await copies('disk1')).toEqual(usual);
  expect(await cluster.json('host-3', 'host', 'show', 'host-2')).toMatchObject({
    devices: [
      { name: 'main', class: 'large', problem: null, components: 1 },
      { name: place('host-2'), class: 'fast', problem: null, components: 1 },
    ],
  });
});

it('are lost alone while their daemon serves a disk, and come back', async () => {
  const away = `${place('host-1')}.away`;
  renameSync(place('host-1'), away);
  await losesOnlyIts('host-1');
  expect(await problem('host-1')).toMatch(/has disappeared/);
  renameSync(away, place('host-1'));
  await isWhole();
  expect(await problem('host-1')).toBeNull();
});

it('may be missing when the daemon starts, and are used when they are there', async () => {
  const away = `${place('host-2')}.away`;
  renameSync(place('host-2'), away);
  await losesOnlyIts('host-2');
  await cluster.killDaemon('host-2');
  await cluster.boot('host-2');
  await losesOnlyIts('host-2');
  renameSync(away, place('host-2'));
  await isWhole();
});

function ageOf(folder: string): GenerationFile {
  const [content = ''] = readFileSync(join(folder, 'age'), 'utf8').split('\n');
  return JSON.parse(content) as GenerationFile;
}

/** The folder of a host becomes what it was before its daemon was last started. */
async function putBack(
  host: string,
  folder: string,
  meanwhile: () => Promise<void>,
): Promise<void> {
  // Not among the cluster's files, where copies are looked for.
  const image = `${cluster.folder}.image`;
  const lastRun = () => ageOf(folder).runs.at(-1)?.[0] as string;
  await cluster.killDaemon(host);
  cpSync(folder, image, { recursive: true });
  const before = lastRun();
  await cluster.boot(host);
  await meanwhile();
  await until('another host remembers it as it is now', () => {
    const { remembered } = ageOf(join(cluster.folder, 'host-1', 'data', 'store'));
    return lastRun() !== before && remembered.some(({ run }) => run === lastRun());
  });
  await cluster.killDaemon(host);
  rmSync(folder, { recursive: true });
  renameSync(image, folder);
  await cluster.boot(host);
}

it('are not used as they were some time ago', async () => {
  await putBack('host-2', place('host-2'), isWhole);
  await losesOnlyIts('host-2');
  expect(await problem('host-2')).toMatch(/older than/);
});

it('may be replaced by an empty one, which the copy is made anew on', async () => {
  const before = await client.call('GET /v1/objects/:object', { object: 'db/disk0' });
  // In one step, because the daemon tries the device every few seconds.
  renameSync(place('host-2'), `${place('host-2')}.replaced`);
  mkdirSync(place('host-2'));
  await losesOnlyIts('host-2');
  expect((await addDevice('host-2', '--skip-mount-check')).out).toContain(
    'picks it up within seconds',
  );
  await isWhole();
  const after = await client.call('GET /v1/objects/:object', { object: 'db/disk0' });
  expect(after.components[1]?.component).not.toBe(before.components[1]?.component);
});

it('are drained and removed while a client writes, and a new one may take their place', async () => {
  const [old, next] = [place('host-1'), `${place('host-1')}2`];
  const config = join(cluster.folder, 'host-1', 'config.yaml');
  const host = (...words: string[]) =>
    cluster.run('--context', join(cluster.folder, 'host-3', 'context.yaml'), 'host', ...words);
  const add = async (path: string): Promise<void> => {
    mkdirSync(path);
    const flags = ['--class', 'fast', '--config', config, '--skip-mount-check'];
    expect((await host('add-device', path, ...flags)).out).toContain('Restart the daemon');
    await cluster.killDaemon('host-1');
    await cluster.boot('host-1');
    await until('it is used', async () => (await host('show', 'host-1')).out.includes(`${path} `));
    await written(20);
  };
  expect(await host('drain-device', 'host-1', old)).toMatchObject({
    status: 1,
    err: expect.stringContaining('db/disk0: it needs 16 MiB free on another fast device'),
  });
  expect((await host('remove-device', 'host-1', old)).err).toContain('still holds 1 component');
  for (const [from, to] of [
    [old, next],
    [next, old],
  ] as const) {
    await add(to);
    expect(await host('drain-device', 'host-1', from)).toMatchObject({
      status: 0,
      out: expect.stringContaining('is drained'),
    });
    expect(await host('remove-device', 'host-1', from)).toMatchObject({ status: 0 });
    expect(readFileSync(config, 'utf8')).not.toContain(`${from}\n`);
    rmSync(from, { recursive: true });
    await written(50);
    expect(await problem('host-1')).toBeNull();
  }
  await isWhole();
});

it('are not used as they were some time ago, the main one neither', async () => {
  const store = join(cluster.folder, 'host-3', 'data', 'store');
  const host3 = async () => (await client.hosts()).find(({ name }) => name === 'host-3');
  const isUsed = () => until('it is used', async () => (await host3())?.storage === 'reachable');
  await putBack('host-3', store, isUsed);
  await until('it is not used', async () => (await host3())?.storage === 'failed');
  expect((await host3())?.problem).toMatch(/older than host-\d remembers/);
  await written(50);
});
