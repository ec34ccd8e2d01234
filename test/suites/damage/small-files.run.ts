// The small files of one host of three, each with each kind of damage, while a guest runs on that host. Files that do not
// protect each other are damaged together, so that one restart of the daemon tests them all.

import { once } from 'node:events';
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { openStateFiles } from '../../../src/daemon/files/state-files.ts';
import { formatLevelFile } from '../../../src/model/feature-level.ts';
import { RealCluster, until, withProcessGuests } from '../../e2e/support/real-cluster.ts';
import { filesIn, filesWithoutRow } from '../../support/host-files.ts';
import { type Damage, damageNames, damages } from './support/damages.ts';

const victim = 'host-1';
const hosts = [victim, 'host-2', 'host-3'];
const stateFiles = ['members', 'settings', 'policies', 'level', 'used-tokens'].map(
  (name) => `data/${name}.json`,
);
let cluster: RealCluster;
let launch: string;
let guest: { readonly pid: number | null; readonly epoch: unknown };
let vm: string;
/** Where the log of the victim's next daemon begins. */
let logOffset = 0;

const inFolder = (folder: string, name = '.'): string => join(cluster.folder, folder, name);
const path = (name: string): string => inFolder(victim, name);
const read = (name: string): string => readFileSync(path(name), 'utf8');
const ask = (words: string): Promise<string> => cluster.ask(victim, ...words.split(' '));
const offline = (command: string, ...flags: string[]) =>
  cluster.run('host', command, '--config', path('config.yaml'), ...flags);
const newLog = (): string => readFileSync(cluster.log(victim)).subarray(logOffset).toString();
const addresses = ['--storage-address', '127.0.0.1:1', '--ha-address', '127.0.0.1:2'];

async function stop(how: 'stopDaemon' | 'killDaemon' = 'stopDaemon'): Promise<void> {
  await cluster[how](victim);
  logOffset = statSync(cluster.log(victim)).size;
}

function apply(damage: Damage, names: readonly string[]): void {
  for (const name of names) {
    const original = name.replace(/\.copy$/, '');
    const like = [inFolder('like', original), inFolder('like', 'data/members.json')];
    const older = [inFolder('older', original), ...like];
    const [first, second] = [older, like].map((paths) => paths.find(existsSync) as string);
    damages[damage]({ path: path(name), older: first as string, like: second as string });
  }
}

async function refusal(): Promise<string> {
  const [status] = await once(cluster.spawn(victim), 'exit');
  expect(status).not.toBe(0);
  return newLog();
}

async function guestNow(): Promise<typeof guest> {
  const { epoch } = await cluster.api(victim).vm('web');
  return { pid: cluster.guestOf(victim, vm), epoch };
}

/** All hosts reach each other, know the same members and policies, and the guest is the same process. */
async function expectUnharmed(): Promise<void> {
  for (const host of hosts) {
    const api = cluster.api(host);
    await until(`${host} reaches the others`, async () =>
      (await api.hosts()).every(({ storage }) => storage === 'reachable'),
    );
    expect((await api.hosts()).map(({ name }) => name)).toEqual(hosts);
    await until(`${host} has the policies`, async () =>
      JSON.stringify(await api.call('GET /v1/policies')).includes('"later"'),
    );
    expect((await api.cluster()).warnings.map(({ code }) => code)).not.toContain('ha-disarmed');
  }
  const { wrote } = cluster.reports(victim, vm);
  await until('the guest writes', () => cluster.reports(victim, vm).wrote > wrote);
  expect(await guestNow()).toEqual(guest);
}

function expectReported(names: readonly string[]): void {
  const reported = newLog()
    .split('\n')
    .filter((line) => line.includes('host.fileDamaged'));
  expect(names.filter((name) => !reported.some((it) => it.includes(`${path(name)} of`)))).toEqual(
    [],
  );
}

/** The folder `like` has the files of a host of the same name in another cluster, and those of another VM. */
async function makeLikes(): Promise<void> {
  await cluster.run('cluster', 'init', '--dir', inFolder('like'), '--host', victim, ...addresses);
  const owner = { dataDir: inFolder('like', 'data'), name: victim, clusterId: 'another' };
  const { settings, policies, usedTokens } = await openStateFiles(owner);
  for (const file of [settings, policies, usedTokens]) await file.write('{}\n');
  copyFileSync(inFolder('like', 'ca.key'), inFolder('like', 'data/ca.key'));
  await ask('vm create other --memory 32MiB --disk 16MiB');
  await ask(`vm start other --on ${victim}`);
  const { id } = await cluster.api(victim).vm('other');
  cpSync(path(`data/run/${id}/launch.json`), inFolder('like', launch));
  await ask('vm stop other --force');
}

/** The folder `older` has the files from before a removal, a revocation and other changes. */
async function makeOlder(): Promise<void> {
  await ask('policy create earlier --failures-to-tolerate 1');
  await ask('ha disarm');
  await ask(`vm start web --on ${victim}`);
  for (const name of [...stateFiles, 'host.crt', 'host.key', launch])
    cpSync(path(name), inFolder('older', name));
  writeFileSync(inFolder('older', 'data/level.json'), formatLevelFile({ floor: 7, level: 7 }));
  await ask('vm stop web --force');
  await ask('ha arm');
  await ask('policy create later --failures-to-tolerate 1');
  const token = (await ask('host token')).trim().split('\n').at(-1) as string;
  const joining = ['--token', token, '--name', 'gone', '--dir', inFolder('gone'), ...addresses];
  expect(await cluster.run('host', 'join', ...joining)).toMatchObject({ status: 0 });
  await until('the host is removed', () => ask('host remove gone').then(Boolean, () => false));
  await ask(`host rotate-certificate ${victim}`);
}

beforeAll(async () => {
  cluster = new RealCluster();
  // With a long lease, the guest outlives the restarts of its daemon on a busy machine too.
  await cluster.start(3, (config) => `${withProcessGuests(config)}timings: {leaseDuration: 50s}\n`);
  await ask('vm create web --memory 32MiB --disk 16MiB');
  vm = (await cluster.api(victim).vm('web')).id;
  launch = `data/run/${vm}/launch.json`;
  await makeLikes();
  await makeOlder();
  await stop();
  renameSync(path('ca.key'), path('data/ca.key'));
  writeFileSync(path('config.yaml'), read('config.yaml').replace('  caKey: ca.key\n', ''));
  mkdirSync(path('nvme'));
  await offline('add-device', path('nvme'), '--class', 'fast', '--skip-mount-check');
  await cluster.boot(victim);
  await until('the VM starts', () => ask(`vm start web --on ${victim}`).then(Boolean, () => false));
  guest = await guestNow();
  await expectUnharmed();
}, 20 * 60_000);
afterAll(() => cluster.end());

it('each file of each host has a row in the table of files', () => {
  for (const host of hosts) expect(filesWithoutRow(inFolder(host), ['nvme'])).toEqual([]);
});

describe.each(damageNames)('%s', (damage) => {
  it('files with a copy are restored, the CA key is fetched, and the others do no harm', async () => {
    await stop();
    // Each start may change the members and the settings.
    const lasting = ['ca.crt', 'host.crt', 'data/ca.key', ...stateFiles.slice(2)];
    const contents = () => lasting.map((name) => read(name).trimEnd());
    const before = contents();
    const names = [...lasting, ...stateFiles.slice(0, 2), launch];
    writeFileSync(path('data/run-dir'), path('data/run'));
    const harmless = filesIn(path('.')).filter((name) =>
      /^data\/(history\/|stats\/|starts|run-dir|store\/\.lock)|\/scrub$/.test(name),
    );
    apply(damage, [...names, ...harmless]);
    await cluster.boot(victim);
    expectReported(names);
    await expectUnharmed();
    if (damage === 'deleted') await ask(`host share-ca-key ${victim}`);
    await until('the CA key is back', () => read('data/ca.key').trimEnd() === before[2]);
    expect(contents()).toEqual(before);
  });

  it('copies are written again, also after a crash', async () => {
    await stop('killDaemon');
    const sealed = [...stateFiles, launch].map((name) => `${name}.copy`);
    apply(damage, [...sealed, 'data/ca.crt.copy', 'data/host.crt.copy']);
    await cluster.boot(victim);
    // A crash, too, leaves a copy behind its file.
    if (damage !== 'an older version') expectReported(sealed);
    await expectUnharmed();
    await until('each copy equals its file', () =>
      [...stateFiles, launch].every((name) => read(`${name}.copy`) === read(name)),
    );
    for (const name of ['ca.crt', 'host.crt']) expect(read(`data/${name}.copy`)).toBe(read(name));
  });

  it("the host's key is named, and the command of the hint replaces it", async () => {
    await stop();
    apply(damage, ['host.key']);
    expect(await refusal()).toMatch(/host\.key is missing or damaged.*host reissue-certificate/s);
    expect(await offline('reissue-certificate')).toMatchObject({ status: 0 });
    await cluster.boot(victim);
    await expectUnharmed();
  });
});

it('files that are lost with their copies come from the other hosts', async () => {
  await stop();
  const names = stateFiles.slice(0, 4);
  apply('a flipped bit', [...names, ...names.map((name) => `${name}.copy`)]);
  expect(await refusal()).toMatch(/members\.json is damaged.*members\.json of another host/s);
  copyFileSync(inFolder('host-2', 'data/members.json'), path('data/members.json'));
  await cluster.boot(victim);
  expectReported(names);
  await expectUnharmed();
  const entries = (host: string) =>
    JSON.stringify(JSON.parse(readFileSync(inFolder(host, 'data/settings.json'), 'utf8')));
  await until('the settings are back', () => entries(victim) === entries('host-2'));
});

it('a host without any key or certificate gets them with the CA files of another host', async () => {
  await stop();
  const copies = ['data/ca.crt.copy', 'data/host.crt.copy'];
  apply('empty', ['ca.crt', 'host.crt', 'host.key', 'data/ca.key', ...copies]);
  expect(await refusal()).toMatch(/ca\.crt is missing or damaged.*ca\.crt of another host/s);
  copyFileSync(inFolder('host-2', 'ca.crt'), path('ca.crt'));
  expect((await offline('reissue-certificate')).err).toContain('--ca-key');
  const caKey = inFolder('host-2', 'data/ca.key');
  expect(await offline('reissue-certificate', '--ca-key', caKey)).toMatchObject({ status: 0 });
  await cluster.boot(victim);
  await expectUnharmed();
  expect((await offline('reissue-certificate')).err).toContain('another daemon');
});

it('a configuration that does not parse is named', async () => {
  await stop();
  const whole = read('config.yaml');
  for (const damage of ['deleted', 'empty', 'a zeroed block'] as const) {
    logOffset = statSync(cluster.log(victim)).size;
    apply(damage, ['config.yaml']);
    expect(await refusal()).toContain('config.yaml');
    writeFileSync(path('config.yaml'), whole);
  }
  await cluster.boot(victim);
  await expectUnharmed();
});

it('a device keeps its identity with one good slot, and is reported as failed without', async () => {
  const name = 'nvme/holdfast-device';
  await stop();
  apply('a zeroed block', [name]);
  await cluster.boot(victim);
  await expectUnharmed();
  expect(newLog()).not.toContain('storage.deviceFailed');
  apply('empty', [name]);
  await until('it is reported', () => /holdfast-device is corrupt/.test(newLog()));
  await expectUnharmed();
  await ask(`host remove-device ${victim} ${path('nvme')} --force`);
});
