// A cluster outlives its first host: others admit hosts, and a reinstalled machine takes the old name while the old
// installation stays out.

import { cpSync, existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { RealCluster, until, withProcessGuests } from './support/real-cluster.ts';

it('the first host is reinstalled under its name, and its old installation is refused', async () => {
  const cluster = new RealCluster();
  onTestFinished(() => cluster.end());
  await cluster.start(3, withProcessGuests);
  const dir = (name: string) => join(cluster.folder, name);
  const api = cluster.api('host-2');
  const warnings = async () =>
    (await api.cluster()).warnings.filter(({ code }) => code === 'ca-key');
  const { storage, ha } = addressesIn(dir('host-1'));
  const joinAgain = async () =>
    cluster.run(
      ...['host', 'join', '--token', await api.createToken(), '--name', 'host-1'],
      ...['--dir', dir('host-1'), '--storage-address', storage, '--ha-address', ha],
    );
  const vm = await api.call('POST /v1/vms', {
    body: {
      name: 'web',
      memoryBytes: 2 ** 26,
      disks: [{ sizeBytes: 2 ** 20 }],
    },
  });

  await cluster.stopDaemon('host-1');
  renameSync(dir('host-1'), dir('former'));
  expect((await joinAgain()).err).toContain('holdfast host remove host-1');
  await until('host-1 is removed', () =>
    api.call('DELETE /v1/hosts/:host', { host: 'host-1' }).then(
      () => true,
      () => false,
    ),
  );
  expect(await warnings()).toEqual([]);

  await cluster.stopDaemon('host-3');
  expect((await joinAgain()).err).toContain('all hosts must agree, and host-3 has not');
  rmSync(join(dir('host-3'), 'data', 'ca.key'));
  await cluster.boot('host-3');
  await until('one holder is too few', async () => (await warnings()).length === 1);
  expect((await warnings())[0]?.fix).toContain('holdfast host share-ca-key');
  expect(await cluster.ask('host-3', 'host', 'share-ca-key')).toContain(
    'Copied the CA key to host-3',
  );
  await until('two holders are enough', async () => (await warnings()).length === 0);
  await cluster.api('host-3').createToken();

  expect(await joinAgain()).toMatchObject({ status: 0 });
  expect(existsSync(join(dir('host-1'), 'data', 'ca.key'))).toBe(true);
  const store = join(dir('host-1'), 'data', 'store');
  cpSync(join(dir('former'), 'data', 'store'), store, { recursive: true });
  const withOldStore = await cluster.run(
    'host',
    'run',
    '--config',
    join(dir('host-1'), 'config.yaml'),
  );
  expect(withOldStore.err).toContain('is the store of a former installation of host-1');
  rmSync(store, { recursive: true });
  await cluster.boot('host-1');
  await until('the new installation has its replica and votes', async () => {
    return (
      (await api.call('GET /v1/objects', { query: { vm: vm.id, problems: true } })).length === 0
    );
  });

  const file = join(dir('former'), 'config.yaml');
  writeFileSync(
    file,
    readFileSync(file, 'utf8').replace(':7440', ':7450').replace(':7441', ':7451'),
  );
  await cluster.boot('former');
  await until('the former installation has left', () =>
    readFileSync(cluster.log('former'), 'utf8').includes('host-1 was removed from the cluster'),
  );
  const members = readFileSync(join(dir('host-2'), 'data', 'members.json'), 'utf8');
  expect(JSON.parse(members).members[0]).toMatchObject({
    installation: 2,
    storageAddress: storage,
  });
  expect(members).not.toContain('removed');
  expect(await api.call('GET /v1/objects', { query: { problems: true } })).toEqual([]);
});

function addressesIn(dir: string): { storage: string; ha: string } {
  const config = readFileSync(join(dir, 'config.yaml'), 'utf8');
  const [storage = '', ha = ''] = config.match(/127[\d.]+:744[01]/g) ?? [];
  return { storage, ha };
}
