// A cluster that release 0.1.0 made, with a running guest and written data, is upgraded host by host. The steps build
// on each other.

import { randomBytes } from 'node:crypto';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createClient } from '../../../src/api/client/client.ts';
import { supportedLevel } from '../../../src/model/feature-level.ts';
import { version } from '../../../src/model/version.ts';
import { DiskServices, Tools } from '../../e2e/support/disk-service.ts';
import { until } from '../../e2e/support/real-cluster.ts';
import { buildRelease, currentProgram, MixedCluster } from '../../e2e/support/releases.ts';

const hosts = ['host-1', 'host-2', 'host-3'];
const data = randomBytes(8 * 2 ** 20);
const createWithNic = 'vm create net --memory 96MiB --disk 8MiB --nic user,restrict=yes'.split(' ');

let oldProgram: string;
let cluster: MixedCluster;
let services: DiskServices;
let vm: string;
let guest: number | null;

const api = (host: string) => createClient([cluster.socket(host)]);
const on = (host: string, ...args: string[]) =>
  cluster.run('--socket', cluster.socket(host), ...args);
const logOf = (host: string) => readFileSync(cluster.log(host), 'utf8');

/** Serves the disk of the VM `archive` for one run of `qemu-img convert`. */
async function convert(args: (uri: string) => string[]): Promise<void> {
  const service = await services.serve('host-1');
  await new Tools(cluster.folder).done(
    'qemu-img',
    'convert',
    '-f',
    'raw',
    '-O',
    'raw',
    ...args(service.uri),
  );
  await service.end('SIGTERM');
}

const untilGuestWrites = (host: string) => cluster.untilGuestWrites(host, vm);

async function install(host: string, program: string): Promise<void> {
  await cluster.install(host, program);
  await untilGuestWrites('host-1');
}

beforeAll(async () => {
  oldProgram = await buildRelease('fea5fc9');
  cluster = new MixedCluster();
  services = new DiskServices(cluster, 'archive/disk0');
  await cluster.startWith(oldProgram);
  await cluster.using(oldProgram, async () => {
    await cluster.ask('host-1', 'vm', 'create', 'web', '--memory', '96MiB', '--disk', '64MiB');
    await cluster.ask('host-1', 'vm', 'start', 'web', '--on', 'host-1');
    await cluster.ask('host-1', 'vm', 'create', 'archive', '--memory', '96MiB', '--disk', '8MiB');
  });
  vm = (await api('host-1').vm('web')).id;
  writeFileSync(join(cluster.folder, 'data.raw'), data);
  await convert((uri) => ['-n', 'data.raw', uri]);
  await untilGuestWrites('host-1');
  guest = cluster.guestOf('host-1', vm);
}, 300_000);

afterAll(async () => {
  await services?.endAll();
  await cluster?.end();
});

describe('an upgrade from 0.1.0', () => {
  it('names the hosts that are still to be upgraded', async () => {
    await install('host-1', currentProgram);
    const listed = await api('host-1').hosts();
    expect(listed.map((host) => host.version)).toEqual([version, '0.1.0', '0.1.0']);
    expect(await on('host-1', ...createWithNic)).toMatchObject({
      status: 1,
      err: expect.stringMatching(/host-2 \(0\.1\.0\), host-3 \(0\.1\.0\).*cluster upgrade finish/s),
    });
    expect(await on('host-1', 'cluster', 'upgrade', 'finish')).toMatchObject({
      status: 1,
      err: expect.stringContaining('host-2 runs 0.1.0; host-3 runs 0.1.0'),
    });
    expect(await cluster.ask('host-1', 'cluster', 'upgrade', 'status')).toMatch(
      /^host-2 +0\.1\.0 +0 +0 +runs 0\.1\.0$/m,
    );
    expect(await on('host-2', 'cluster', 'upgrade', 'status')).toMatchObject({
      status: 1,
      err: expect.stringContaining('has not been upgraded'),
    });
  });

  it('can be rolled back, and what the new build has created works there', async () => {
    await cluster.ask('host-1', 'vm', 'create', 'plain', '--memory', '96MiB', '--disk', '8MiB');
    await install('host-1', oldProgram);
    await api('host-1').call('POST /v1/vms/:vm/start', { vm: 'plain', body: { on: 'host-1' } });
    expect(
      await api('host-1').call('POST /v1/vms/:vm/stop', { vm: 'plain', body: { force: true } }),
    ).toMatchObject({ power: 'off' });
  });

  it('enables network cards only after finish', async () => {
    for (const host of hosts) await install(host, currentProgram);
    const status = await cluster.json('host-2', 'cluster', 'upgrade', 'status');
    expect(status).toMatchObject({ state: 'ready', level: 0 });
    expect(await on('host-2', ...createWithNic)).toMatchObject({
      status: 1,
      err: expect.stringMatching(/needs feature level 1.*cluster upgrade finish/s),
    });
    const finished = await cluster.json('host-2', 'cluster', 'upgrade', 'finish');
    expect(finished).toMatchObject({
      state: 'complete',
      hosts: hosts.map(() => ({ level: supportedLevel })),
    });
    await cluster.ask('host-3', ...createWithNic);
    await untilGuestWrites('host-1');
    expect(guest).not.toBeNull();
    expect(cluster.guestOf('host-1', vm)).toBe(guest);
  });

  it('keeps all data', async () => {
    await convert((uri) => [uri, 'back.raw']);
    expect(readFileSync(join(cluster.folder, 'back.raw')).equals(data)).toBe(true);

    await api('host-1').call('POST /v1/vms/:vm/stop', { vm: 'web', body: { force: true } });
    const { wrote } = cluster.reports('host-1', vm);
    await api('host-1').call('POST /v1/vms/:vm/start', { vm: 'web', body: { on: 'host-2' } });
    await untilGuestWrites('host-2');
    const [, read] = /^holdfast: read (\d+)/m.exec(cluster.said('host-2', vm)) ?? [];
    expect(Number(read)).toBeGreaterThanOrEqual(wrote);
  });

  it('locks the old build out: from its store, from the network and from joining', async () => {
    expect(await api('host-3').call('GET /v1/cluster/upgrade')).toMatchObject({
      level: supportedLevel,
    });
    await cluster.stopDaemon('host-3');
    const daemon = await cluster.using(oldProgram, async () => cluster.spawn('host-3'));
    await until('the old daemon exits', () => daemon.exitCode !== null);
    expect(daemon.exitCode).toBe(1);
    expect(logOf('host-3')).toContain('has format 3; this version knows only 2');

    const store = join(cluster.folder, 'host-3/data/store');
    renameSync(store, `${store}.away`);
    await cluster.using(oldProgram, () => cluster.boot('host-3'));
    await until('host-3 is refused', () =>
      ['host-1', 'host-2'].every((host) => /host-3: its build is older/.test(logOf(host))),
    );
    await until('host-3 logs why', () => logOf('host-3').includes('speaks another protocol'));
    const seen = await api('host-3').hosts();
    expect(seen.slice(0, 2).map(({ storage }) => storage)).toEqual(['unreachable', 'unreachable']);
    expect(await api('host-3').vms()).toEqual([]);

    const token = await api('host-1').createToken();
    const [own] =
      /127\.\d+\.\d+/.exec(readFileSync(join(cluster.folder, 'host-1/config.yaml'), 'utf8')) ?? [];
    const joined = await cluster.using(oldProgram, () =>
      cluster.run(
        ...[
          'host',
          'join',
          '--token',
          token,
          '--name',
          'host-4',
          '--dir',
          join(cluster.folder, 'host-4'),
        ],
        ...['--storage-address', `${own}.4:7440`, '--ha-address', `${own}.4:7441`],
      ),
    );
    expect(joined).toMatchObject({
      status: 1,
      err: expect.stringContaining(`requires feature level ${supportedLevel}`),
    });
  });
});
