// Makes the fixture of a release in test/fixtures/releases/: the files of a cluster of three hosts after a power cut, and
// its backup repositories. The release's own program, built from the git history, writes all of them.
//
// Usage, as root and after `make build guest`: node scripts/store-release.ts VERSION [NODE]
//
// NODE runs the release. Those before 0.8.0 need Node 20: `micromamba create -p DIR -c conda-forge nodejs=20`. Use the
// oldest supported QEMU, because no older one can load the saved memory.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import type { ObjectReply } from '../src/schema/storage/storage.ts';
import { until } from '../test/e2e/support/real-cluster.ts';
import { buildRelease, MixedCluster } from '../test/e2e/support/releases.ts';
import {
  archiveOf,
  disks,
  type Facts,
  guestSays,
  hosts,
  isComplete,
  login,
  networkOf,
  releases,
  replyOf,
  type Write,
} from '../test/e2e/support/stored-clusters.ts';
import { NbdClient } from '../test/suites/crash/nbd-client.ts';

const [version, node = process.execPath] = process.argv.slice(2);
const release = releases.find((one) => one.version === version);
if (release === undefined)
  throw new Error(`Name one of ${releases.map((one) => one.version).join(', ')}`);
const { level } = release;

const cluster = new MixedCluster(networkOf(release));
cluster.node = node;
const inFolder = (name: string) => join(cluster.folder, name);
const ask = (line: string, ...more: string[]) => cluster.ask('host-1', ...line.split(' '), ...more);
const reply = (path: string) => replyOf(cluster.socket('host-1'), path);

/** Takes out the built-in guest, whose paths are of this machine, and uses a key that has since been renamed. */
function portable(config: string): string {
  const settings = parse(config);
  delete settings.hypervisor.images;
  return stringify({ ...settings, timings: { finishAfter: '600ms' } });
}

async function write(vm: string, [offset, bytes]: Write): Promise<void> {
  const socket = inFolder('disk.sock');
  const serve = ['--socket', cluster.socket('host-1'), 'disk', 'serve', `${vm}/disk0`];
  const server = spawn(node, [cluster.program, ...serve, '--socket', socket], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  await once(server.stdout, 'data');
  const client = await NbdClient.open(socket, 'disk0');
  await client.write(offset, bytes, false);
  await client.flush();
  client.close();
  server.kill('SIGINT');
  await once(server, 'exit');
}

async function createVms(): Promise<void> {
  await ask('policy create striped --failures-to-tolerate 1 --stripes 2');
  const create = (name: string, sizeBytes: number, options: string) =>
    ask(`vm create ${name} --memory 16MiB --boot disk --disk ${sizeBytes / 2 ** 20}MiB ${options}`);
  const card = level >= 1 ? ' --nic user,restrict=yes' : '';
  await create('data', disks.data.sizeBytes, `--policy striped --cpus 2 --priority high${card}`);
  await create('web', disks.web.sizeBytes, '--after data');
  await create('gone', disks.web.sizeBytes, '--unprotected');
  await ask('vm remove gone');
  await ask('vm metadata set inventory owner {"team":"shop"} data');
  await write('data', disks.data.first);
  await write('web', disks.web.first);
}

async function changeSettings(): Promise<void> {
  writeFileSync(inFolder('password'), login.password);
  await ask(`user create ${login.user} --role operator --password-file`, inFolder('password'));
  await ask('cluster admission --host-failures 1 --action warn');
  await ask('vm set data --tags prod,team=shop --watchdog yes --description', 'The catalogue');
  if (level >= 3) await ask('project create shop --cpus 16 --disk 2GiB');
}

/** `plain` has `web` before and after its later writes, and `encrypted` has `data` before them. */
async function backUp(): Promise<void> {
  const key = inFolder('backup.key');
  writeFileSync(key, 'the key of the encrypted repository of the fixture', { mode: 0o600 });
  await ask('backup create web --to', inFolder('plain'));
  await ask('snapshot create web before --description', 'Before the later writes');
  await write('web', disks.web.later);
  await ask('backup create web --to', inFolder('plain'));
  await ask('backup create data --key-file', key, '--to', inFolder('encrypted'));
  if (level < 3) return;
  await ask('backup repository add vault', inFolder('encrypted'), '--key-file', key);
  writeFileSync(key, 'the changed key of the encrypted repository of the fixture');
  await ask('backup repository change-key vault --key-file', key);
}

async function suspend(): Promise<void> {
  await ask('vm start web --on host-1');
  const { id } = (await reply('/v1/vms/web')) as { id: string };
  await until('the guest runs', () => cluster.said('host-1', id).includes(guestSays.tick));
  await ask('vm suspend web');
}

/** Returns the host that misses the later writes. */
async function degrade(): Promise<string> {
  const object = async () => (await reply('/v1/objects/data%2Fdisk0')) as ObjectReply;
  const stale = (await object()).components.find(({ host }) => host !== 'host-1');
  if (stale === undefined) throw new Error('data/disk0 has only one replica');
  cluster.cutPower(stale.host);
  await write('data', disks.data.later);
  const { components, inSync } = await object();
  if (components.every((one) => one.host !== stale.host || inSync.includes(one.component)))
    throw new Error('data/disk0 is not degraded');
  return stale.host;
}

async function recordReplies(): Promise<Facts['replies']> {
  const paths = ['/v1/vms/web', '/v1/vms/data', '/v1/policies'];
  paths.push('/v1/metadata?service=inventory&key=owner');
  if (level >= 2) paths.push('/v1/vms/web/snapshots', '/v1/users', '/v1/cluster/admission');
  if (level >= 3) paths.push('/v1/projects', '/v1/backup-repositories');
  const replies = await Promise.all(paths.map(async (path) => [path, await reply(path)] as const));
  return Object.fromEntries(replies);
}

/** The run directory is in memory on a real host, so a power cut takes it. */
function pack(archive: string): void {
  const names = [...hosts, 'plain', 'encrypted', 'backup.key', 'facts.json'];
  const options = ['--sparse', '--sort=name', '--owner=0', '--group=0', '--exclude=*/data/run'];
  const present = names.filter((name) => existsSync(inFolder(name)));
  execFileSync('tar', ['-cJf', archive, ...options, ...present], { cwd: cluster.folder });
}

try {
  // The first release can only be built with the compiler.
  cluster.program = await buildRelease(release.commit, level > 0, node);
  await cluster.start(hosts.length, portable);
  await createVms();
  if (isComplete(release)) {
    await changeSettings();
    await backUp();
    await suspend();
  } else await write('web', disks.web.later);
  const facts: Facts = { replies: await recordReplies(), staleHost: await degrade() };
  for (const host of hosts) cluster.cutPower(host);
  await until('the daemons have ended', () =>
    cluster.daemons.values().every(({ signalCode }) => signalCode !== null),
  );
  writeFileSync(inFolder('facts.json'), JSON.stringify(facts, null, 2));
  pack(archiveOf(release));
} catch (error) {
  if (existsSync(cluster.log('host-1')))
    console.error(readFileSync(cluster.log('host-1'), 'utf8').slice(-3000));
  throw error;
} finally {
  await cluster.end();
}
