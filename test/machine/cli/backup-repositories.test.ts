// Named repositories on a simulated cluster, whose port records what a worker would be given.

import { expect, it } from 'vitest';
import { shareHint } from '../../../src/backup/worker/diagnosis/share.ts';
import { Redactor } from '../../../src/daemon/support/redaction.ts';
import type { RepositoryAccess } from '../../../src/model/backup/backup.ts';
import { HoldfastError } from '../../../src/model/errors.ts';
import type { BackupRepositories } from '../../../src/ports/backup-repositories.ts';
import { Cluster } from '../../support/cluster.ts';
import { served } from './served-cluster.ts';

const [key, newKey] = ['the first key of the vault', 'the second key of the vault'];
const secret = 'wJalr/secret=of+the+bucket';

async function withVault() {
  const cluster = new Cluster({ hosts: 3 });
  const state = {
    probed: new Map<string, RepositoryAccess>(),
    keys: [btoa(key)],
    creations: 0,
    failing: '',
  };
  for (const { name, virtual } of cluster.machines) {
    const port: Partial<BackupRepositories> = {
      handovers: async () => [],
      news: async () => ({ added: [], removed: [] }),
      async open(at: RepositoryAccess, { create }) {
        if (!at.keyFile && !state.keys.includes(at.key!))
          throw new HoldfastError('wrong-key', 'Not the key');
        state.creations += Number(create);
        return { id: 'r', encrypted: true };
      },
      async probe(at) {
        state.probed.set(name, at);
        if (state.failing !== name) return { backups: 2, freeBytes: null, notes: [] };
        throw new HoldfastError('repository-unusable', 'EACCES', {
          hint: shareHint('EACCES', '/', 0)!,
        });
      },
      async setKeys(_at, keys) {
        if (state.failing === 'last step' && keys.length === 1)
          throw new HoldfastError('timeout', 'Hung');
        state.keys = [...keys];
        return null;
      },
    };
    virtual.repositories = port as BackupRepositories;
  }
  const host = await served(cluster);
  const repository = (line: string, env = {}) => host.run(`backup repository ${line}`, { env });
  const profiles = `[other]\naws_access_key_id = no\n[default]\naws_access_key_id = AKID\r\naws_secret_access_key = ${secret}\n`;
  const files = `--key-file ${host.file('key', key)} --credentials-file ${host.file('s3', profiles)}`;
  const added = await repository(
    `add vault s3://bucket/prod/ --endpoint http://127.0.0.1:9 --lock-days 30 ${files} -o json`,
  );
  return { ...host, state, repository, added };
}

it('gives every host the secrets, and shows them nowhere', async () => {
  const { state, repository, added, manager, send } = await withVault();
  const s3 = { accessKeyId: 'AKID', secretAccessKey: secret, lockDays: 30 };
  const value = state.probed.get('host-3');
  expect(value).toMatchObject({ path: 's3://bucket/prod', id: 'r', key: btoa(key), s3 });
  const patch = (body: object) => send('PATCH /v1/backup-repositories/vault', JSON.stringify(body));
  const refusals = [
    await patch({ lockDays: secret }),
    await patch({ endpoint: `http://AKID:${secret}@127.0.0.1:9` }),
  ];
  expect(refusals).toMatchObject([{ status: 400 }, { status: 400 }]);
  const bundle = new Redactor().settings({ entries: [{ kind: 'backupRepository', value }] });
  const shown = JSON.stringify([
    added,
    await repository('list -o json'),
    refusals,
    manager.events(),
    bundle,
  ]);
  for (const hidden of [secret, 'AKID', key, btoa(key)]) expect(shown).not.toContain(hidden);

  await repository('set vault --credentials-from-env --lock-days 0 --bandwidth 2MiB', {
    AWS_ACCESS_KEY_ID: 'a',
    AWS_SECRET_ACCESS_KEY: 'b',
  });
  expect(state.probed.get('host-2')).toMatchObject({
    key: btoa(key),
    s3: { secretAccessKey: 'b' },
  });
  expect((await repository('list')).out).toMatch(/vault .* yes +- +2(\.0)? MiB\/s/);
});

it('explains which hosts fail the check, and stays while a schedule uses it', async () => {
  const { state, repository, run, addVm, crash } = await withVault();
  await addVm('web');
  expect((await run('backup schedule set web --calendar daily --to valut')).err).toContain(
    'no backup repository named valut',
  );
  await run('backup schedule set web --calendar daily --to vault');
  expect(state.creations).toBe(1);
  expect((await repository('remove vault')).err).toContain('used by schedule web/default');
  state.failing = 'host-2';
  await crash('host-3');
  const { out, err } = await repository('check vault');
  expect(out).toMatch(
    /host-1 +ok +2[^]*host-2: .*no_root_squash.*\nhost-3: host-3 does not answer/,
  );
  expect(err).toContain('Not every host');
  await run('backup schedule remove web');
  await run('backup job set all --calendar daily --to vault');
  expect((await repository('remove vault')).err).toContain('used by backup job all');
  await run('backup job remove all');
  expect((await repository('remove vault')).out).toContain('Not yet saved on host-3');
});

it('changes the key without locking out a schedule or the cluster', async () => {
  const { state, repository, run, addVm, file } = await withVault();
  const option = `--key-file ${file('new', newKey)}`;
  expect((await repository(`set vault ${option}`)).err).toContain('Not the key');
  await addVm('web');
  await run('backup schedule set web --calendar daily --to /vault --key-file /key');
  expect((await repository(`change-key vault ${option}`)).err).toContain('schedule web/default');
  await run('backup schedule set web --to vault');
  state.failing = 'last step';
  expect((await repository(`change-key vault ${option}`)).err).toContain('old key may still work');
  expect(state.keys).toEqual([btoa(newKey), btoa(key)]);
  state.failing = '';
  await repository(`change-key vault ${option}`);
  await repository('check vault');
  expect([state.keys, state.probed.get('host-2')?.key]).toEqual([[btoa(newKey)], btoa(newKey)]);
});

it('keeps a session token with its access key, and a virtual host until it is turned off', async () => {
  const { state, repository } = await withVault();
  const s3 = () => state.probed.get('host-2')?.s3;
  const env = { AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b' };
  expect((await repository('set vault --virtual-host')).err).toContain('not an IP address');
  const options = '--credentials-from-env --endpoint http://s3.test --virtual-host -o json';
  const { out } = await repository(`set vault ${options}`, { ...env, AWS_SESSION_TOKEN: secret });
  expect(JSON.parse(out)).toMatchObject({ virtualHost: true, temporaryCredentials: true });
  expect(out).not.toContain(secret);
  await repository('set vault --lock-days 1');
  expect(s3()).toMatchObject({ sessionToken: secret, virtualHost: true });
  expect(state.probed.get('host-2')).not.toHaveProperty('isTrial');
  await repository('set vault --credentials-from-env --no-virtual-host', env);
  expect([s3()?.accessKeyId, s3()?.sessionToken, s3()?.virtualHost]).toEqual([
    'a',
    undefined,
    undefined,
  ]);
});

it('warns of a lock that a schedule turns into thousands of backups', async () => {
  const { repository, run, addVm } = await withVault();
  await addVm('web');
  await run('backup schedule set web --calendar hourly --to vault');
  expect((await repository('check vault')).out).not.toContain('lock');
  expect((await repository('set vault --lock-days 90')).out).toContain(
    'schedule web/default will keep about 2160 backups',
  );
});
