// Guests know the sockets of their host by their paths, and the daemon finds all that it knows in one folder. Both may be
// changed by mistake.

import { copyFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { RealCluster, until, withProcessGuests } from './support/real-cluster.ts';

let cluster: RealCluster;

beforeAll(async () => {
  cluster = new RealCluster();
  // With a long lease, the guest outlives the restart of its daemon on a busy machine too.
  await cluster.start(1, (config) =>
    withProcessGuests(config).concat(
      'api: {socket: data/run/api.sock}\ntimings: {leaseDuration: 50s}\n',
    ),
  );
});
afterAll(async () => {
  await cluster.end();
});

/** The configuration file, after that. */
function changed(what: string, becomes: string): string {
  const config = join(cluster.folder, 'host-1', 'config.yaml');
  writeFileSync(config, readFileSync(config, 'utf8').replace(new RegExp(what), becomes));
  return config;
}

it('a host that has another runDir finds the guests that run: none runs twice', async () => {
  const show = () => cluster.api('host-1').vm('web');
  const config = changed('$', 'runDir: run\n');
  // Somebody tries it out while the service still runs; that must not count.
  expect((await cluster.run('host', 'run', '--config', config)).err).toMatch(/another daemon/);
  const disk = ['--disk', '16MiB,policy=single'];
  await cluster.ask('host-1', 'vm', 'create', 'web', '--memory', '32MiB', ...disk);
  await cluster.ask('host-1', 'vm', 'start', 'web');
  const before = await show();
  await cluster.stopDaemon('host-1');
  await cluster.boot('host-1');
  await until('it runs', async () => (await show()).power === 'running');
  expect((await show()).epoch).toBe(before.epoch);
});

it('a host with another data folder, or whose disk is not mounted, does not start: it would know of nothing that runs', async () => {
  await cluster.stopDaemon('host-1');
  const config = changed('dataDir: data', 'dataDir: elsewhere');
  const { status, err } = await cluster.run('host', 'run', '--config', config);
  expect([status, err]).toEqual([
    1,
    expect.stringMatching(/not the data directory of host-1.*mounted/),
  ]);
  expect(existsSync(join(cluster.folder, 'host-1', 'elsewhere'))).toBe(false);
});

it('a host with the certificate of another one does not start: it would answer in its name', async () => {
  const config = changed('dataDir: elsewhere', 'dataDir: data');
  const other = join(cluster.folder, 'host-2');
  const addresses = ['--storage-address', '127.0.0.1:1', '--ha-address', '127.0.0.1:2'];
  await cluster.run('cluster', 'init', '--dir', other, '--host', 'host-2', ...addresses);
  for (const file of ['host.crt', 'host.key'])
    copyFileSync(join(other, file), join(cluster.folder, 'host-1', file));
  const { status, err } = await cluster.run('host', 'run', '--config', config);
  expect([status, err]).toEqual([1, expect.stringMatching(/certificate of host-2, not of host-1/)]);
});
