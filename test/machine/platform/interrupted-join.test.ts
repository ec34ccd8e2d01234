// The issuer dies after it has noted that a token is used, and before the new host is told that it is a member.

import { once } from 'node:events';
import { copyFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { afterEach, expect, it } from 'vitest';
import { initCluster, joinCluster } from '../../../src/daemon/cluster-init.ts';
import { readConfig, statePaths } from '../../../src/daemon/config.ts';
import type { IssuerHost } from '../../../src/daemon/join/names.ts';
import { createJoinTokens } from '../../../src/daemon/join/tokens.ts';
import { confirmCaKey, correctOwnEntry } from '../../../src/daemon/own-entry.ts';
import { newClusterLevels } from '../../../src/model/feature-level.ts';
import { hostId } from '../../../src/model/ids.ts';
import { type Members, openMembers } from '../../../src/platform/net/members.ts';
import { TlsTransport } from '../../../src/platform/net/tls-transport.ts';
import { createRandom } from '../../../src/platform/random.ts';
import { cleanUp, clock, quietLog, temporaryFolder } from './fixture.ts';

const all = ['host-1', 'host-3', 'host-4'].map(hostId);
let reached = all;
/** The hosts that answer a claim on a name; null: those that are reached. */
let answering: typeof all | null = null;
const host: IssuerHost = {
  agreeOnReuse: async () => {},
  claimName: (_name, assertEnough) => assertEnough(answering ?? reached),
  connectWithinMs: 0,
};
afterEach(() => {
  reached = all;
  answering = null;
});
const parked = { storageAddress: '127.0.0.1:1', haAddress: '127.0.0.1:2' };

/** As in join.test.ts. `dies`: the daemon does, before or after it has the new host among the members. */
async function run(
  configFile: string,
  address = '127.0.0.1:0',
  dies: 'before' | 'after' | null = null,
) {
  const config = await readConfig(configFile);
  const members = await openMembers(statePaths(config.dataDir).members);
  correctOwnEntry(config, members);
  const dying: Members = {
    ...members,
    async merge(told, teller) {
      if (dies === 'after') await members.merge(told, teller);
      await transport.stop();
      return new Promise(() => {});
    },
  };
  const read = (path: string) => readFileSync(path, 'utf8');
  const bound = { ...config, storage: { address: '' } };
  const tokens = createJoinTokens(
    bound,
    dies === null ? members : dying,
    () => reached,
    () => newClusterLevels,
    host,
  );
  const transport = new TlsTransport({
    self: config.name,
    network: 'storage',
    address,
    clock,
    random: createRandom(),
    credentials: {
      ca: read(config.tls.ca),
      certificate: read(config.tls.certificate),
      key: read(config.tls.key),
    },
    log: quietLog(),
    onJoin: tokens.accept,
  });
  bound.storage.address = (await transport.listen()) ?? '';
  transport.start({ up: () => {}, down: () => {}, frame: () => {} });
  cleanUp(() => transport.stop());
  return { members, tokens, address: bound.storage.address };
}

it('a name is not given to two machines', async () => {
  const folder = await temporaryFolder();
  const dir = join(folder, 'first');
  const { configFile } = await initCluster({ dir, cluster: 'lab', name: 'host-1', ...parked });
  const before = await run(configFile, undefined, 'before');
  const name = 'host-2';
  const one = { ...parked, name, dir: join(folder, 'one') };
  const { token } = await before.tokens.create();
  await expect(joinCluster({ ...one, token })).rejects.toMatchObject({ code: 'outcome-unknown' });

  // systemd starts the daemon again. The administrator takes another machine for the name: nobody has it.
  const issuer = await run(configFile, before.address);
  expect(issuer.members.list()).toHaveLength(1);
  const another = { name, dir: join(folder, 'another'), storageAddress: '127.0.0.1:3' };
  const second = { ...another, haAddress: '127.0.0.1:4' };
  await joinCluster({ ...second, token: (await issuer.tokens.create()).token });
  expect(issuer.members.get(hostId(name))?.storageAddress).toBe('127.0.0.1:3');

  // Later somebody finishes what was interrupted on the first one, as docs/operating/hosts.md says.
  const again = joinCluster({ ...one, token: (await issuer.tokens.create()).token });
  await expect(again).rejects.toMatchObject({ code: 'name-in-use' });
  expect(issuer.members.get(hostId(name))?.storageAddress).toBe('127.0.0.1:3');
});

/** The second of three hosts has the key of the authority, too, as docs/operating/hosts.md advises. */
async function twoIssuers(folder: string) {
  const first = await initCluster({
    dir: join(folder, 'first'),
    cluster: 'lab',
    name: 'host-1',
    ...parked,
  });
  const before = await run(first.configFile);
  const second = await joinCluster({
    dir: join(folder, 'second'),
    name: 'host-3',
    token: (await before.tokens.create()).token,
    storageAddress: '127.0.0.1:13',
    haAddress: '127.0.0.1:14',
  });
  await joinCluster({
    dir: join(folder, 'third'),
    name: 'host-4',
    token: (await before.tokens.create()).token,
    storageAddress: '127.0.0.1:15',
    haAddress: '127.0.0.1:16',
  });
  copyFileSync(join(folder, 'first', 'ca.key'), join(folder, 'second', 'ca.key'));
  const text = readFileSync(second.configFile, 'utf8');
  writeFileSync(second.configFile, text.replace('tls:', 'tls:\n  caKey: ca.key'));
  return { first: first.configFile, second: second.configFile };
}

it('a name is not given to two machines by two issuers, one of which dies in the middle', async () => {
  const folder = await temporaryFolder();
  const files = await twoIssuers(folder);
  const dying = await run(files.first, undefined, 'before');
  const name = 'host-2';
  const one = { ...parked, name, dir: join(folder, 'one') };
  const { token } = await dying.tokens.create();
  await expect(joinCluster({ ...one, token })).rejects.toMatchObject({ code: 'outcome-unknown' });

  // host-1 is down: the administrator takes another machine, and the other issuer.
  const other = await run(files.second);
  const another = { name, dir: join(folder, 'another'), storageAddress: '127.0.0.1:3' };
  const taken = { ...another, haAddress: '127.0.0.1:4' };
  await joinCluster({ ...taken, token: (await other.tokens.create()).token });

  // host-1 is back, and hears of it. Later somebody finishes what was interrupted, as docs/operating/hosts.md says.
  const back = await run(files.first, dying.address);
  await back.members.merge(other.members.all(), hostId('host-3'));
  expect(back.members.get(hostId(name))?.storageAddress).toBe('127.0.0.1:3');
  const again = joinCluster({ ...one, token: (await back.tokens.create()).token });
  await expect(again).rejects.toMatchObject({ code: 'name-in-use' });
});

it('is finished at another issuer where the others have heard of the new host', async () => {
  const folder = await temporaryFolder();
  const files = await twoIssuers(folder);
  const dying = await run(files.first, undefined, 'after');
  const one = { ...parked, name: 'host-2', dir: join(folder, 'one') };
  const { token } = await dying.tokens.create();
  await expect(joinCluster({ ...one, token })).rejects.toMatchObject({ code: 'outcome-unknown' });
  const other = await run(files.second);
  await other.members.merge(dying.members.all(), hostId('host-1'));
  await joinCluster({ ...one, token: (await other.tokens.create()).token });
});

it('is not finished by an issuer that is cut off from one that may have given the name since', async () => {
  const folder = await temporaryFolder();
  const files = await twoIssuers(folder);
  const other = await run(files.second);
  // host-1 has heard that host-3 is an issuer, too.
  await (await run(files.first)).members.merge(other.members.all(), hostId('host-3'));
  const dying = await run(files.first, undefined, 'before');
  const one = { ...parked, name: 'host-2', dir: join(folder, 'one') };
  const { token } = await dying.tokens.create();
  await expect(joinCluster({ ...one, token })).rejects.toMatchObject({ code: 'outcome-unknown' });
  reached = [hostId('host-1')];
  const back = await run(files.first, dying.address);
  const again = joinCluster({ ...one, token: (await back.tokens.create()).token });
  await expect(again).rejects.toMatchObject({ code: 'conflict' });
});

it('a name is not given by an issuer that is cut off while it claims the name', async () => {
  const folder = await temporaryFolder();
  const files = await twoIssuers(folder);
  const [issuer, other] = [await run(files.first), await run(files.second)];
  await issuer.members.merge(other.members.all(), hostId('host-3'));
  const { token } = await issuer.tokens.create();
  const one = { ...parked, name: 'host-2', dir: join(folder, 'one'), token };
  answering = [];
  await expect(joinCluster(one)).rejects.toMatchObject({ code: 'conflict' });
  expect(issuer.members.get(hostId('host-2'))).toBeUndefined();
  answering = [hostId('host-4')];
  await joinCluster(one);
});

it('a new issuer does not admit by majority before an earlier one knows of it', async () => {
  const folder = await temporaryFolder();
  const files = await twoIssuers(folder);
  const [first, second, third] = all;
  const issuer = await run(files.second);
  const earlier = await run(files.first);
  const { token } = await issuer.tokens.create();
  const one = { ...parked, name: 'host-2', dir: join(folder, 'one'), token };
  await issuer.members.merge(earlier.members.all(), first);
  reached = [second, third];
  // host-4 has first started in the same partition, so its word does not count.
  const cutOff = issuer.members
    .all()
    .map((member) =>
      member.name === third ? { ...member, issuer: true, caKeyUnconfirmed: true } : member,
    );
  expect(confirmCaKey(second, issuer.members, third, cutOff)).toBe(false);
  expect(confirmCaKey(second, issuer.members, first, earlier.members.all())).toBe(false);
  await expect(joinCluster(one)).rejects.toMatchObject({ code: 'conflict' });

  await earlier.members.merge(issuer.members.all(), second);
  expect(confirmCaKey(second, issuer.members, first, earlier.members.all())).toBe(true);
  await joinCluster(one);
});

it('a used token does not undo the removal of its host', async () => {
  const folder = await temporaryFolder();
  const dir = join(folder, 'first');
  const { configFile } = await initCluster({ dir, cluster: 'lab', name: 'host-1', ...parked });
  const dying = await run(configFile, undefined, 'after');
  const name = hostId('host-2');
  const one = { ...parked, name, dir: join(folder, 'one') };
  const { token } = await dying.tokens.create();
  await expect(joinCluster({ ...one, token })).rejects.toMatchObject({ code: 'outcome-unknown' });
  const issuer = await run(configFile, dying.address);
  await issuer.members.remove(name);
  await expect(joinCluster({ ...one, token })).rejects.toMatchObject({ code: 'name-in-use' });
  expect(issuer.members.get(name)?.removed).toBe(true);

  await joinCluster({ ...one, token: (await issuer.tokens.create()).token });
  expect(issuer.members.list()).toContainEqual(expect.objectContaining({ name, installation: 2 }));
});

it('who may have been taken in keeps its key, whatever it is answered when it asks again', async () => {
  const folder = await temporaryFolder();
  const first = join(folder, 'first');
  const { configFile } = await initCluster({
    dir: first,
    cluster: 'lab',
    name: 'host-1',
    ...parked,
  });
  const [ca, cert, key] = ['ca.crt', 'host.crt', 'host.key'].map((name) =>
    readFileSync(join(first, name)),
  );
  let asked = 0;
  const issuer = createServer({ ca, cert, key, requestCert: true }, (socket) => {
    socket.on('error', () => {});
    socket.write('holdfast join 1\n');
    socket.once('data', () => {
      asked += 1;
      const error = { code: 'unauthorized', message: 'The token has expired' };
      if (asked === 1) socket.destroy();
      else socket.end(`${JSON.stringify({ error })}\n`);
    });
  });
  await once(issuer.listen(0, '127.0.0.1'), 'listening');
  cleanUp(() => issuer.close());
  const address = `127.0.0.1:${(issuer.address() as AddressInfo).port}`;
  const config = { ...(await readConfig(configFile)), storage: { address } };
  const members = await openMembers(statePaths(config.dataDir).members);
  const { token } = await createJoinTokens(
    config,
    members,
    () => all,
    () => newClusterLevels,
  ).create();
  const joined = joinCluster({ ...parked, name: 'host-2', dir: join(folder, 'one'), token });
  await expect(joined).rejects.toMatchObject({
    code: 'outcome-unknown',
    message: expect.stringMatching(
      /closed the connection before it replied.*The token has expired/,
    ),
  });
  expect(existsSync(join(folder, '.one.join'))).toBe(true);
});
