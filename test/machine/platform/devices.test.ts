// Further devices on real folders: made by an operator, found by the daemon, missed when they are gone, and
// never made by the daemon where there is nothing.

import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { cp, mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { addDevice } from '../../../src/daemon/add-device.ts';
import { readConfig } from '../../../src/daemon/config.ts';
import { hostId, type StoreId, storeId } from '../../../src/model/ids.ts';
import { openDeviceFolder, openLocalDisk } from '../../../src/platform/disk/disk.ts';
import type { DevicePort } from '../../../src/ports/device.ts';
import { DiskError, type LocalDisk } from '../../../src/ports/disk.ts';
import { syncFile, writeTo } from '../../../src/ports/disk-calls.ts';
import { defaultThresholds } from '../../../src/storage/devices/fullness.ts';
import { identityContent } from '../../../src/storage/devices/identity.ts';
import { measured } from '../../../src/storage/devices/measured-disk.ts';
import { type HostDevices, openDevices } from '../../../src/storage/devices/pool.ts';
import { adoptDrive, examineDrive } from '../../../src/storage/found/adoption.ts';
import { canMount } from '../../support/can-mount.ts';
import { SilentLog } from '../../support/silent-log.ts';
import { VirtualClock } from '../../support/virtual-ports.ts';
import { patiently } from '../patience.ts';

let folder: string;
let configFile: string;
const closing: (() => Promise<void>)[] = [];

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'hf-devices-'));
  configFile = join(folder, 'config.yaml');
  await writeFile(
    configFile,
    `# kept
cluster: lab
name: h1
dataDir: data
storage: {address: "127.0.0.1:7400"}
ha: {address: "127.0.0.1:7401"}
tls: {ca: ca, certificate: crt, key: key}
`,
  );
});
afterEach(async () => {
  for (const close of closing.splice(0)) await close();
  await rm(folder, { recursive: true, force: true });
});

const at = (name: string) => join(folder, name);

async function made(name: string): Promise<string> {
  await mkdir(at(name), { recursive: true });
  const { device } = await addDevice({
    configFile,
    path: at(name),
    class: 'fast',
    sharesFileSystem: true,
  });
  return device;
}

type Change = (disk: LocalDisk) => LocalDisk;

function port(name: string, id: StoreId | null, change: Change): DevicePort {
  return {
    name,
    id,
    class: 'fast',
    capacityBytes: null,
    async open() {
      const disk = await openDeviceFolder(at(name));
      return { disk: change(disk), close: () => disk.close() };
    },
    remove: async () => {},
  };
}

interface Host {
  readonly clock: VirtualClock;
  readonly pool: HostDevices;
  readonly told: string[];
  end(): Promise<void>;
  look(isSo: () => boolean): Promise<void>;
}

/** `ids`: what the configuration says of them. */
async function host(
  names: readonly string[],
  self = 'h1',
  ids: readonly StoreId[] = [],
  change: Change = (disk) => disk,
): Promise<Host> {
  const clock = new VirtualClock();
  const told: string[] = [];
  const main = await openLocalDisk(at(`main of ${self}`));
  const pool = await openDevices({
    self: hostId(self),
    cluster: 'lab',
    clock,
    log: new SilentLog(),
    main: {
      disk: measured(main, clock),
      class: 'large',
      capacityBytes: null,
      id: () => storeId('main'),
      problem: () => null,
      writeProblem: () => null,
      fault: () => null,
      probeMs: () => null,
    },
    ports: names.map((name, index) => port(name, ids[index] ?? null, change)),
    thresholds: defaultThresholds,
    rollbacks: { check: async () => {}, opened: async () => () => {} },
    usage: () => ({ placedBytes: 0, awaitedBytes: 0, components: 0, votes: 0 }),
    emit: (type, text) => told.push(`${type} ${text}`),
  });
  const end = async () => {
    await pool.stop(async () => {});
    main.close();
  };
  closing.push(end);
  /** Looks as the daemon does every five seconds; what it does on real files takes real time. */
  async function look(isSo: () => boolean): Promise<void> {
    for (let tries = 0; !isSo(); tries += 1) {
      if (tries > 2000) throw new Error(`still not so: ${JSON.stringify(pool.report().devices)}`);
      // Not each time: a device that takes sixty intervals for an answer counts as silent.
      if (tries % 4 === 0) clock.advance(5000);
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  }
  return { clock, pool, told, look, end };
}

const problems = ({ pool }: Host) => pool.report().devices?.map(({ problem }) => problem);

it('makes a folder a device once, and names it in the configuration', async () => {
  const device = await made('nvme1');
  expect(await readFile(configFile, 'utf8')).toMatch(/^# kept$/m);
  const config = await readConfig(configFile);
  const entry = { path: at('nvme1'), class: 'fast', capacityBytes: null };
  expect(config.devices).toEqual([{ ...entry, id: device }]);
  // Once more, as after an interruption: it is the same one.
  expect(await made('nvme1')).toBe(device);
  expect((await readConfig(configFile)).devices).toHaveLength(1);
  await made('nvme2');
  expect((await readConfig(configFile)).devices).toHaveLength(2);

  const { pool } = await host(['nvme1']);
  expect(pool.report().devices).toMatchObject([{ id: device, problem: null }]);
  expect(pool.named(storeId(device))?.name).toBe('nvme1');
  await expect(made('nvme1')).rejects.toThrow(/in use by a running daemon/);
});

it('gives up a device that hangs, though the machine remembers what is on it', async () => {
  await made('nvme1');
  const waiting: ((error: null) => void)[] = [];
  const sync = (done: (error: null) => void) => void waiting.push(done);
  const { pool, look } = await host(['nvme1'], 'h1', [], (disk) => ({
    ...disk,
    open: async (name, options) => Object.assign(await disk.open(name, options), { sync }),
  }));
  const [device] = pool.devices.slice(-1);
  const file = await device?.disk.open('components/one.data', { create: true });
  file?.sync(() => {});
  await look(() => device?.problem === 'it does not answer');
  for (const done of waiting) done(null);
  await file?.close();
});

it('keeps a device locked at its end until nothing is under way there, though something fails meanwhile', async () => {
  await made('nvme1');
  let fails = false;
  const { clock, pool } = await host(['nvme1'], 'h1', [], (disk) => ({
    ...disk,
    async open(name, options) {
      if (fails) throw new DiskError('failed', 'injected');
      return disk.open(name, options);
    },
  }));
  const [device] = pool.devices.slice(-1);
  const disk = device?.disk;
  let answers = () => {};
  const unused = new Promise<void>((resolve) => {
    answers = resolve;
  });
  const ended = pool.stop((one) => (one === device ? unused : Promise.resolve()));
  clock.advance(5000);
  await ended;
  fails = true;
  await expect(disk?.open('components/one.data', { create: true })).rejects.toThrow('injected');
  await new Promise((resolve) => setTimeout(resolve, 20));
  await expect(openDeviceFolder(at('nvme1'))).rejects.toMatchObject({ code: 'conflict' });
  answers();
  await vi.waitFor(async () => (await openDeviceFolder(at('nvme1'))).close(), patiently);
});

it('counts nothing as lost where the run before has not done with a device yet', async () => {
  const device = storeId(await made('nvme1'));
  const one = await host(['nvme1']);
  const before = one.pool.named(device)?.disk.incarnation;
  await one.end();
  const held = await openDeviceFolder(at('nvme1'));
  const next = await host(['nvme1']);
  expect(problems(next)).toEqual([expect.stringContaining('is in use by')]);
  held.close();
  await next.look(() => problems(next)?.[0] === null);
  expect(next.pool.named(device)?.disk.incarnation).toBe(before);
});

it('makes no device of what is not mounted, in use for something else, or not there', async () => {
  await mkdir(at('files/inner'), { recursive: true });
  await writeFile(at('files/inner/letter'), 'dear');
  const add = (name: string, sharesFileSystem: boolean) =>
    addDevice({ configFile, path: at(name), class: 'large', sharesFileSystem });
  await expect(add('files', false)).rejects.toThrow(/Nothing is mounted at .*files/);
  await expect(add('files', true)).rejects.toThrow(/not empty: it contains inner\/letter/);
  await expect(add('none', true)).rejects.toThrow(/none cannot be used: ENOENT/);
  expect((await readConfig(configFile)).devices).toEqual([]);
});

it('puts nothing in an empty mount point, and takes the device when it is there', async () => {
  await made('nvme1');
  await rename(at('nvme1'), at('unmounted'));
  await mkdir(at('nvme1'));
  const one = await host(['nvme1']);
  expect(problems(one)).toEqual([expect.stringContaining('no Holdfast device found')]);
  expect(await readdir(at('nvme1'))).toEqual([]);
  let looks = 0;
  await one.look(() => looks++ > 100);
  expect(await readdir(at('nvme1'))).toEqual([]);
  await rm(at('nvme1'), { recursive: true });
  await rename(at('unmounted'), at('nvme1'));
  await one.look(() => problems(one)?.[0] === null);
  expect(one.told.map((text) => text.split(' ')[0])).toEqual([
    'storage.deviceFailed',
    'storage.deviceBack',
  ]);
});

it('says which one is missing at the start, and believes a device more than the configuration', async () => {
  const [one, other] = [storeId(await made('nvme1')), storeId(await made('nvme2'))];
  const ids = ({ pool }: Host) => pool.report().devices?.map(({ id }) => id);
  await rename(at('nvme1'), at('taken-out'));
  const first = await host(['nvme1', 'nvme2'], 'h1', [one, other]);
  expect(ids(first)).toEqual([one, other]);
  expect(problems(first)).toEqual([expect.stringContaining('not mounted'), null]);
  await first.end();
  // The other one is in its place, and then it in the place of the other.
  await rename(at('nvme2'), at('nvme1'));
  const alone = await host(['nvme1', 'nvme2'], 'h1', [one, other]);
  expect(ids(alone)).toEqual([other, null]);
  await rename(at('taken-out'), at('nvme2'));
  await alone.look(() => problems(alone)?.every((text) => text === null) === true);
  expect(ids(alone)).toEqual([other, one]);
  // An empty one in its place has another name, and so has its entry.
  await alone.end();
  await rm(at('nvme2'), { recursive: true });
  const third = await made('nvme2');
  expect((await readConfig(configFile)).devices.map(({ id }) => id)).toEqual([one, third]);
});

it('takes back devices that have changed places', async () => {
  const [one, other] = [storeId(await made('nvme1')), storeId(await made('nvme2'))];
  const both = await host(['nvme1', 'nvme2'], 'h1', [one, other]);
  expect(problems(both)).toEqual([null, null]);
  await rename(at('nvme1'), at('taken-out'));
  await rename(at('nvme2'), at('nvme1'));
  await rename(at('taken-out'), at('nvme2'));
  const ids = () => both.pool.report().devices?.map(({ id }) => id);
  const isUsed = () => problems(both)?.every((text) => text === null) === true;
  await both.look(() => isUsed() && ids()?.[0] === other);
  expect(ids()).toEqual([other, one]);
});

it('notices that a device is gone, and counts what may be lost when it is back', async () => {
  const device = await made('nvme1');
  const one = await host(['nvme1']);
  const before = one.pool.named(storeId(device))?.disk.incarnation;
  expect(problems(one)).toEqual([null]);
  await rename(at('nvme1'), at('taken-out'));
  await one.look(() => problems(one)?.[0] !== null);
  expect(problems(one)).toEqual([expect.stringContaining('has disappeared')]);
  expect(() => one.pool.named(storeId(device))?.disk).toThrow(/has disappeared/);
  await rename(at('taken-out'), at('nvme1'));
  await one.look(() => problems(one)?.[0] === null);
  const after = one.pool.named(storeId(device))?.disk.incarnation;
  expect(after).not.toBe(before);
  // The next daemon knows it by the same name: nothing is lost by its start.
  await one.end();
  const next = await host(['nvme1']);
  expect(next.pool.named(storeId(device))?.disk.incarnation).toBe(after);
});

it('gives up a device when a copy of it is mounted in its place or over it, and writes nothing there', async () => {
  const device = storeId(await made('nvme1'));
  const one = await host(['nvme1']);
  const before = one.pool.named(device)?.disk;
  await cp(at('nvme1'), at('copy'), { recursive: true });
  await rename(at('nvme1'), at('unmounted'));
  await rename(at('copy'), at('nvme1'));
  await expect(before?.open('age.new', { create: true })).rejects.toThrow(DiskError);
  expect(await readdir(at('nvme1'))).not.toContain('age.new');
  await one.look(() => one.told.length >= 2);
  expect(one.told.map((text) => text.split(' ')[0])).toEqual([
    'storage.deviceFailed',
    'storage.deviceBack',
  ]);
  expect(one.pool.named(device)?.disk.incarnation).not.toBe(before?.incarnation);
});

it('refuses what another machine serves', async () => {
  const { statfs } = fs.promises;
  const asked = vi
    .spyOn(fs.promises, 'statfs')
    .mockImplementation(async (path) => Object.assign(await statfs(path), { type: 0x6969 }));
  syncBuiltinESMExports();
  try {
    await expect(made('nfs')).rejects.toMatchObject({
      code: 'conflict',
      message: expect.stringContaining('is on NFS'),
    });
    expect(await readdir(at('nfs'))).toEqual([]);
  } finally {
    asked.mockRestore();
    syncBuiltinESMExports();
  }
  await made('nfs');
});

it("refuses another host's device, and the copy of one of its own", async () => {
  await made('nvme1');
  await mkdir(at('nvme2'));
  await writeFile(at('nvme2/holdfast-device'), await readFile(at('nvme1/holdfast-device')));
  const copied = await host(['nvme1', 'nvme2']);
  expect(problems(copied)?.filter((text) => text === null)).toHaveLength(1);
  expect(problems(copied)?.find((text) => text !== null)).toMatch(
    /another device of this host has the same id/,
  );
  await copied.end();
  const other = await host(['nvme1'], 'h2');
  expect(problems(other)).toEqual([
    expect.stringContaining('it belongs to host h1 and is left untouched'),
  ]);
});

it('measures how long a write and its sync take, of what is written anyway', async () => {
  const device = await made('nvme1');
  const { clock, pool } = await host(['nvme1']);
  const latency = () => pool.report().devices?.[0]?.latencyMs;
  expect(latency()).toBeUndefined();
  const disk = pool.named(storeId(device))?.disk;
  const file = await disk?.open('components/x.data', { create: true });
  if (file === undefined) throw new Error('there is no disk');
  const written = writeTo(file, 0, new Uint8Array(100));
  clock.advance(3);
  await written;
  const synced = syncFile(file);
  clock.advance(20);
  await synced;
  await file.close();
  expect(latency()).toBe(23);
});

it('a device that takes the place of another one has the class and the capacity that are said of it', async () => {
  const place = { configFile, path: at('bay1'), sharesFileSystem: true };
  await mkdir(place.path);
  await addDevice({ ...place, class: 'large', capacity: '400GiB' });
  // The hard disk is replaced by a flash device, which is mounted in its place.
  await rm(place.path, { recursive: true });
  await mkdir(place.path);
  const { device } = await addDevice({ ...place, class: 'fast', capacity: '100GiB' });
  const capacityBytes = 100 * 2 ** 30;
  const replaced = { path: place.path, id: device, class: 'fast', capacityBytes };
  expect((await readConfig(configFile)).devices).toEqual([replaced]);
  // Once more, because the class was wrong.
  await addDevice({ ...place, class: 'large', capacity: '100GiB' });
  expect((await readConfig(configFile)).devices).toEqual([{ ...replaced, class: 'large' }]);
});

it('devices that are added at the same moment are all in the configuration', async () => {
  const names = ['a', 'b', 'c', 'd'];
  await Promise.all(names.map(made));
  const { devices } = await readConfig(configFile);
  expect(devices.map(({ path }) => path).sort()).toEqual(names.map(at));
});

it('a copy of a device is refused: the daemon would take either of them', async () => {
  await made('old');
  await cp(at('old'), at('new'), { recursive: true });
  await expect(made('new')).rejects.toThrow(/same device as .*, or a copy of it/);
  await rm(at('old'), { recursive: true }); // it is mounted elsewhere now
  await made('new');
  expect((await readConfig(configFile)).devices).toHaveLength(2);
});

it.runIf(canMount)('a host whose own device is full is given another one', async () => {
  const full = at('full');
  await mkdir(full);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64k', 'hf-test', full]);
  try {
    await cp(configFile, join(full, 'config.yaml'));
    await writeFile(join(full, 'disks'), Buffer.alloc(128 * 1024)).catch(() => undefined);
    const path = at('spare');
    await mkdir(path);
    const config = join(full, 'config.yaml');
    await addDevice({ configFile: config, path, class: 'large', sharesFileSystem: true });
    expect((await readConfig(config)).devices).toMatchObject([{ path }]);
  } finally {
    execFileSync('umount', [full]);
  }
});

async function driveOfH2(name: string, cluster = 'lab') {
  const label = {
    format: 1,
    cluster,
    host: hostId('h2'),
    device: storeId(name),
    losses: 0,
  } as const;
  await mkdir(at(`${name}/components`), { recursive: true });
  await writeFile(at(`${name}/holdfast-device`), identityContent(label));
  await writeFile(at(`${name}/components/a.data`), 'last copy');
  const wanted = { configFile, path: at(name), class: 'fast', sharesFileSystem: true } as const;
  return { wanted, kept: () => readFile(at(`${name}/found/${name}/components/a.data`), 'utf8') };
}

it("takes another host's or cluster's drive only when told to, and names the option", async () => {
  const [near, far] = [await driveOfH2('near'), await driveOfH2('far', 'other')];
  const hint = (text: string) => ({ hint: expect.stringContaining(text) });
  await expect(addDevice(near.wanted)).rejects.toMatchObject(hint('--adopt'));
  const wanted = { ...far.wanted, adopts: true };
  await expect(addDevice(wanted)).rejects.toMatchObject(hint('--from-cluster other'));
  const { device } = await addDevice({ ...wanted, fromCluster: 'other' });
  expect((await addDevice(wanted)).device).toBe(device);
  expect(await far.kept()).toBe('last copy');
});

it.each([0, 1, 2, 3])('finishes an adoption that has ended after %d renames', async (renames) => {
  const { wanted, kept } = await driveOfH2('old');
  const disk = await openDeviceFolder(wanted.path);
  let left = renames;
  const dying: LocalDisk = {
    ...disk,
    rename: (from, to) => (left-- > 0 ? disk.rename(from, to) : Promise.reject(new Error('died'))),
  };
  const owner = { cluster: 'lab', host: hostId('h1'), newId: () => 'new' };
  const adoption = adoptDrive(dying, (await examineDrive(disk))!, owner);
  await expect(adoption.finally(() => disk.close())).rejects.toThrow('died');
  await addDevice({ ...wanted, adopts: true });
  expect(await kept()).toBe('last copy');
  expect(problems(await host(['old']))).toEqual([null]);
});

it('refuses a device that has a replica which another device has taken over', async () => {
  for (const name of ['original', 'adopted']) {
    await made(name);
    await mkdir(at(`${name}/components`));
    await writeFile(at(`${name}/components/a.data`), '');
  }
  await expect(made('original')).rejects.toThrow('or a copy of it');
});
