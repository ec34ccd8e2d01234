// Three real daemons with an estate whose parts all grow with its VMs. Half of the VMs belong to the project `shop`.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { RequestOptions } from 'node:https';
import { join } from 'node:path';
import { changeConfig } from '../../src/lab/infra/config-file.ts';
import { Cluster } from '../daemon/cluster.ts';
import { inParallel, program } from '../harness/processes.ts';
import { taskMs } from '../harness/tasks.ts';
import { addressOf, password, project } from '../stalls/samples.ts';

const network = '127.0.79';
const port = 7443;
const maxOtherProjects = 198;
/** Weekly, and yesterday for the last time, so that no run is due while the benchmark measures. */
const calendar = `${new Date(Date.now() - 86_400_000).toUTCString().slice(0, 3)} 03:00`;

/** The things that requests name, by the parameter, argument or mark that stands for them. */
const fixedNames = {
  vm: 'v0',
  host: 'h2',
  device: 'main',
  project,
  policy: 'default',
  storage: 'builtin',
  repository: 'nas',
  job: 'nightly',
  group: 'web',
  image: 'base',
  pool: 'gpus',
  network: 'backend',
  site: 'east',
  service: 'bench',
  key: 'k',
};

export interface Estate {
  readonly cluster: Cluster;
  readonly names: Readonly<Record<string, string>>;
  readonly url: string;
  readonly callers: Readonly<Record<'admin' | 'member', RequestOptions>>;
  /** Runs a command in the estate's folder, and resolves with its output. */
  holdfast(line: string): Promise<string>;
}

/** Makes the estate, or starts the one that `folder` has from an earlier run. */
export async function openEstate(folder: string, size: number): Promise<Estate> {
  const record = join(folder, 'estate.json');
  if (!existsSync(record)) rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const running = Math.ceil(size / 20);
  const cluster = await Cluster.form(folder, { program, network, defined: 0, running });
  const holdfast = commandsIn(folder);
  if (!existsSync(record))
    writeFileSync(record, JSON.stringify(await fill(cluster, holdfast, size)));
  await cluster.untilGuestsRun();
  await cluster.untilInSync();
  const { token, ...ids } = JSON.parse(readFileSync(record, 'utf8')) as Record<string, string>;
  const host = `${network}.1`;
  const member = {
    protocol: 'https:',
    host,
    port,
    servername: 'h1',
    ca: readFileSync(join(folder, 'h1/ca.crt')),
    headers: { authorization: `Bearer ${token}` },
  };
  const admin = { socketPath: join(folder, 'h1/data/run/api.sock') };
  // The daemons forget their tasks when they end.
  const snapshot = { vm: `v${running}`, body: { name: `s${Date.now()}` } };
  const task = cluster.client().call('POST /v1/vms/:vm/snapshots', snapshot);
  await taskMs(cluster.client(), task);
  await holdfast(`snapshot remove ${snapshot.vm} ${snapshot.body.name} --yes`);
  const names = { ...fixedNames, ...ids, task: (await task).id };
  return { cluster, names, url: `https://${host}:${port}`, callers: { admin, member }, holdfast };
}

function commandsIn(folder: string): Estate['holdfast'] {
  // Other variables, such as NODE_EXTRA_CA_CERTS, slow every Node process.
  const env = { PATH: process.env['PATH'], HOLDFAST_CONTEXT: join(folder, 'h1/context.yaml') };
  const options = { env, cwd: folder, maxBuffer: 2 ** 28, timeout: 300_000 };
  return (line) =>
    new Promise((resolve, reject) => {
      execFile(program, line.split(' '), options, (error, stdout, stderr) =>
        error ? reject(new Error(stderr || stdout || error.message)) : resolve(stdout),
      ).stdin?.end();
    });
}

/** Resolves with the member's token, and with the ids that the cluster has chosen. */
async function fill(cluster: Cluster, holdfast: Estate['holdfast'], size: number) {
  const client = cluster.client();
  const call = client.call.bind(client);
  const each = (share: number, act: (n: number) => Promise<unknown>) =>
    inParallel([...Array(Math.ceil(size * share)).keys()], 4, async (n) => void (await act(n)));
  const { repository, group } = fixedNames;
  await call('PUT /v1/cluster/remote-access', { body: { enabled: true, port } });
  const location = join(cluster.folder, repository);
  await call('POST /v1/backup-repositories', { body: { name: repository, location } });
  const projects = Math.min(maxOtherProjects, Math.ceil(size / 20));
  for (const name of [project, ...Array.from({ length: projects }, (_, n) => `p${n}`)]) {
    const uses = { networks: ['br0'], repositories: [repository], addresses: ['10.0.0.0/8'] };
    await call('POST /v1/projects', { body: { name, filter: 'ip', ...uses } });
  }
  await call('POST /v1/users', { body: { name: 'root', role: 'admin', password } });
  await call('POST /v1/users', { body: { name: 'alice', role: 'none', password } });
  const grant = { user: 'alice', role: 'operator' as const };
  await call('POST /v1/projects/:project/grant', { project, body: grant });
  await call('POST /v1/firewall-groups', { body: { name: group, project } });
  writeFileSync(join(cluster.folder, 'base.raw'), randomBytes(2 ** 20));
  for (const line of [
    'image add base --from base.raw',
    'pool create gpus --pci',
    'site set east h1 h2 h3',
    `private-network create backend --project ${project}`,
  ])
    await holdfast(line);

  const vm = { memoryBytes: 2 ** 24, disks: [{ sizeBytes: 2 ** 20 }] };
  const create = (n: number) => {
    const [isOurs, isGuest] = [n % 2 === 0, n < cluster.guests.length];
    const card = {
      bridge: 'br0',
      addresses: [addressOf(n + 1)],
      ...(isOurs && { firewall: { groups: [group] } }),
    };
    const body = {
      ...vm,
      ...(isGuest && { boot: 'counter' }),
      name: `v${n}`,
      project: isOurs ? project : `p${(n >> 1) % projects}`,
      tags: [`tier${n % 3}`],
      // A process guest has no network.
      nics: isGuest ? [] : [card],
      ...(n % 10 < 4 && isOurs && !isGuest && { separate: `${project}/pair${Math.floor(n / 10)}` }),
    };
    return call('POST /v1/vms', { body });
  };
  await each(1 / 20, create);
  // Cards and snapshots need a host with QEMU. From now on, new VMs get its machine type.
  const hypervisor = { driver: 'qemu', accelerator: 'tcg' };
  changeConfig(join(cluster.folder, 'h1/config.yaml'), { hypervisor });
  await cluster.install({ program });
  await each(1, async (n) => n < cluster.guests.length || create(n));
  const stopped = (n: number) => `v${cluster.guests.length + n}`;
  await each(1 / 10, (n) =>
    taskMs(client, call('POST /v1/vms/:vm/snapshots', { vm: stopped(n), body: { name: 'first' } })),
  );
  await each(1 / 20, async (n) => {
    await taskMs(
      client,
      call('POST /v1/vms/:vm/backups', { vm: stopped(n), body: { repository } }),
    );
    const schedule = { vm: stopped(n), schedule: 'own', body: { calendar, repository } };
    await call('PUT /v1/vms/:vm/backup-schedules/:schedule', schedule);
  });
  await call('PUT /v1/backup-jobs/:job', { job: fixedNames.job, body: { calendar, repository } });
  await each(1 / 50, async (n) => {
    await call('POST /v1/vms', { body: { ...vm, name: `old${n}`, project } });
    await call('DELETE /v1/vms/:vm', { vm: `old${n}` });
  });
  await cluster.place(['h2', 'h3']);

  const { token } = await call('POST /v1/tokens', { body: { name: 'bench', user: 'alice' } });
  const query = { repository, vm: stopped(0) };
  return {
    token,
    backup: (await call('GET /v1/backups', { query })).backups[0]?.id,
    item: (await call('GET /v1/recycle-bin'))[0]?.id,
    object: (await call('GET /v1/objects', { query: { vm: fixedNames.vm } }))[0]?.object,
  };
}
