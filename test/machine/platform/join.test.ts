import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import fs, { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createServer as createTlsServer } from 'node:tls';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { defaultRunDir, initCluster, joinCluster } from '../../../src/daemon/cluster-init.ts';
import { readConfig, statePaths } from '../../../src/daemon/config.ts';
import { createJoinTokens } from '../../../src/daemon/join/tokens.ts';
import { loadSettings } from '../../../src/host/settings/local-copy.ts';
import {
  type Levels,
  newClusterLevels,
  oldestLevel,
  parseLevelFile,
  supportedLevel,
} from '../../../src/model/feature-level.ts';
import { type HostId, hostId } from '../../../src/model/ids.ts';
import type { JsonValue } from '../../../src/model/json.ts';
import { smallFile } from '../../../src/platform/disk/durable-file.ts';
import { requestJoin } from '../../../src/platform/net/join-channel.ts';
import { openMembers } from '../../../src/platform/net/members.ts';
import {
  createAuthority,
  createHostRequest,
  createJoinToken,
  readJoinToken,
  signHost,
} from '../../../src/platform/net/pki.ts';
import { TlsTransport } from '../../../src/platform/net/tls-transport.ts';
import { createRandom } from '../../../src/platform/random.ts';
import {
  cleanUp,
  clock,
  lengthPrefixed,
  quietLog,
  rawClient,
  temporaryFolder,
  until,
} from './fixture.ts';

const parked = { storageAddress: '127.0.0.1:1', haAddress: '127.0.0.1:2' };

/** Serves the storage network of a host that `cluster init` or `host join` made. */
async function run(configFile: string, address = '127.0.0.1:0', reached: HostId[] = []) {
  const config = await readConfig(configFile);
  const members = await openMembers(statePaths(config.dataDir).members);
  const read = (path: string) => readFileSync(path, 'utf8');
  // The configured address is a placeholder; tokens must name the port that the system chose.
  const bound = { ...config, storage: { address: '' } };
  const cluster = { levels: (): Levels => newClusterLevels };
  const tokens = createJoinTokens(
    bound,
    members,
    () => reached,
    () => cluster.levels(),
  );
  const transport = new TlsTransport({
    self: config.name,
    network: 'storage',
    address,
    credentials: {
      ca: read(config.tls.ca),
      certificate: read(config.tls.certificate),
      key: read(config.tls.key),
    },
    clock,
    random: createRandom(),
    log: quietLog(),
    onJoin: tokens.accept,
  });
  bound.storage.address = (await transport.listen()) ?? '';
  const ups: string[] = [];
  transport.start({ up: (host) => void ups.push(host), down: () => {}, frame: () => {} });
  cleanUp(() => transport.stop());
  return {
    config: bound,
    cluster,
    members,
    tokens,
    reached,
    transport,
    ups,
    address: bound.storage.address,
  };
}

async function newCluster(folder: string) {
  const made = await initCluster({
    dir: join(folder, 'first'),
    cluster: 'lab',
    name: 'host-1',
    ...parked,
  });
  return run(made.configFile);
}

const joining = (folder: string, name: string, token: string) => ({
  dir: join(folder, name),
  name,
  token,
  ...parked,
});

describe('a new cluster', () => {
  it.each([
    ['127.0.2.1:7440', [{ kind: 'secondPath', value: { isOn: true } }]],
    ['127.0.1.1:7441', []],
  ])(
    'has the second path if its HA address %s is on another network',
    async (haAddress, settings) => {
      const dir = join(await temporaryFolder(), 'host');
      await initCluster({
        dir,
        cluster: 'lab',
        name: 'h1',
        storageAddress: '127.0.1.1:7440',
        haAddress,
      });
      const { entries } = await loadSettings(
        smallFile(statePaths(join(dir, 'data')).settings),
        null,
      );
      expect([...entries.values()]).toMatchObject(settings);
    },
  );

  it('has all files in its folder, keys for its owner alone, and a configuration that is accepted', async () => {
    const dir = join(await temporaryFolder(), 'deep', 'host');
    const settings = {
      timings: { leaseDuration: '5s' },
      hypervisor: { accelerator: 'tcg' as const },
    };
    const made = await initCluster({ dir, cluster: 'lab', name: 'host-1', ...parked, settings });
    expect(made).toMatchObject({ cluster: 'lab', configFile: join(dir, 'config.yaml') });
    expect(readdirSync(dir).sort()).toEqual([
      'ca.crt',
      'ca.key',
      'config.yaml',
      'context.yaml',
      'data',
      'host.crt',
      'host.key',
    ]);
    for (const key of ['ca.key', 'host.key'])
      expect(statSync(join(dir, key)).mode & 0o777).toBe(0o600);
    expect(statSync(dir).mode & 0o777).toBe(0o700);
    const config = await readConfig(made.configFile);
    expect(config).toMatchObject({ name: 'host-1', tls: { caKey: join(dir, 'ca.key') } });
    expect(config.timings.leaseDurationMs).toBe(5000);
    const members = await openMembers(statePaths(config.dataDir).members);
    expect(members.list()).toEqual([{ name: 'host-1', kind: 'full', ...parked, issuer: true }]);
    for (const file of ['ca.crt', 'host.crt']) {
      const { validFrom, validTo } = new X509Certificate(readFileSync(join(dir, file)));
      expect([validFrom, validTo]).toEqual([
        'Jan  1 00:00:00 1970 GMT',
        'Dec 31 23:59:59 9999 GMT',
      ]);
    }
  });

  it('has its sockets in memory where it is a service of this machine, and beside its data elsewhere', () => {
    expect(defaultRunDir('/var/lib/holdfast')).toBe('/run/holdfast');
    expect(defaultRunDir('/var/lib/holdfast/host-1/')).toBe('/run/holdfast/host-1');
    for (const dir of ['/srv/holdfast', '/var/lib', '/var/libelle'])
      expect(defaultRunDir(dir)).toBe(null);
  });

  it('is made in an empty folder, never in one with content', async () => {
    const folder = await temporaryFolder();
    const dir = join(folder, 'host');
    await mkdir(dir);
    writeFileSync(join(dir, 'precious'), 'x');
    const options = { dir, cluster: 'lab', name: 'host-1', ...parked };
    await expect(initCluster(options)).rejects.toMatchObject({ code: 'conflict' });
    expect(readdirSync(dir)).toEqual(['precious']);
    expect(readdirSync(folder)).toEqual(['host']);
    await mkdir(join(folder, 'empty'));
    await initCluster({ ...options, dir: join(folder, 'empty') });
  });

  it('leaves nothing behind when it fails', async () => {
    const folder = await temporaryFolder();
    const options = {
      dir: join(folder, 'a', 'b', 'host'),
      cluster: 'lab',
      name: 'host-1',
      ...parked,
    };
    for (const wrong of [
      { cluster: 'No!' },
      { name: 'a/b' },
      { haAddress: '127.0.9.300' },
      { haAddress: parked.storageAddress },
    ]) {
      await expect(initCluster({ ...options, ...wrong })).rejects.toMatchObject({
        code: 'bad-request',
      });
    }
    expect(readdirSync(folder)).toEqual([]);
  });
});

describe('joining', () => {
  it('makes a host that the others talk to', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    const { token, expiresAt } = await first.tokens.create();
    expect(token).toMatch(/^holdfast-join-v1\.[A-Za-z0-9_-]+$/);
    expect(expiresAt).toBeGreaterThan(Date.now());
    const made = await joinCluster({ ...joining(folder, 'host-2', token), kind: 'witness' });
    expect(made.members.map(({ name }) => name)).toEqual(['host-1', 'host-2']);
    expect(first.members.get(hostId('host-2'))).toMatchObject({
      kind: 'witness',
      issuer: false,
      ...parked,
    });
    expect(readdirSync(join(folder, 'host-2')).sort()).toEqual([
      'ca.crt',
      'config.yaml',
      'context.yaml',
      'data',
      'host.crt',
      'host.key',
    ]);

    const second = await run(made.configFile);
    expect(second.config.kind).toBe('witness');
    first.transport.setPeers(new Map([[hostId('host-2'), second.address]]));
    await until(() => first.ups.length === 1 && second.ups.length === 1);
    expect([first.ups, second.ups]).toEqual([['host-2'], ['host-1']]);
  });

  it('is possible once with each token', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    const { token } = await first.tokens.create();
    await joinCluster(joining(folder, 'host-2', token));
    await expect(joinCluster(joining(folder, 'host-3', token))).rejects.toMatchObject({
      code: 'unauthorized',
      message: expect.stringContaining('already been used'),
    });
    expect(readdirSync(folder).sort()).toEqual(['first', 'host-2']);
    // Also after a restart of the issuer.
    await first.transport.stop();
    await run(join(folder, 'first', 'config.yaml'), first.address);
    await expect(joinCluster(joining(folder, 'host-3', token))).rejects.toMatchObject({
      code: 'unauthorized',
    });
  });

  it('answers alike who asks again the same, because the answer was lost', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    const token = readJoinToken((await first.tokens.create()).token);
    const { request } = await createHostRequest('host-2');
    const asked: JsonValue = { name: 'host-2', kind: 'full', ...parked, request, supportedLevel };
    const answer = await requestJoin(first.address, token, asked);
    expect(await requestJoin(first.address, token, asked)).toEqual(answer);
    for (const other of [
      { ...asked, name: 'host-3' },
      { ...asked, request: (await createHostRequest('host-2')).request },
    ]) {
      await expect(requestJoin(first.address, token, other)).rejects.toMatchObject({
        code: 'unauthorized',
      });
    }
    expect(first.members.list()).toHaveLength(2);
  });

  it('that was interrupted is finished by running it again, also with another token and address', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    const [a, b] = [(await first.tokens.create()).token, (await first.tokens.create()).token];
    const wanted = joining(folder, 'host-2', a);
    // The cluster has taken it in, and then its folder can not be moved to its place.
    const { rename } = fs.promises;
    const place = vi.spyOn(fs.promises, 'rename').mockImplementation(async (from, to) => {
      if (to === wanted.dir) throw new Error('its disk is broken');
      return rename(from, to);
    });
    syncBuiltinESMExports();
    await expect(joinCluster(wanted)).rejects.toThrow('broken');
    place.mockRestore();
    syncBuiltinESMExports();
    expect(first.members.list()).toHaveLength(2);
    const third = await openMembers(join(folder, 'first', 'third.json')); // hears what the issuer knows
    third.mergeInBackground(first.members.all(), hostId('host-1'));
    const other = { ...joining(folder, 'other', b), name: 'host-2' }; // from elsewhere
    await expect(joinCluster(other)).rejects.toMatchObject({ code: 'name-in-use' });
    await joinCluster({ ...wanted, token: b, haAddress: '127.0.0.1:3' });
    third.mergeInBackground(first.members.all(), hostId('host-1'));
    for (const { members } of [first, { members: third }])
      expect(members.get(hostId('host-2'))?.haAddress).toBe('127.0.0.1:3');
    expect(readdirSync(folder).sort()).toEqual(['first', 'host-2']);
    await expect(joinCluster(joining(folder, 'host-3', b))).rejects.toMatchObject({
      code: 'unauthorized',
    });
  });

  it('is not possible under the name of a removed host, which is said', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    await joinCluster(joining(folder, 'host-2', (await first.tokens.create()).token));
    await first.members.remove(hostId('host-2'));
    const again = {
      ...joining(folder, 'new', (await first.tokens.create()).token),
      name: 'host-2',
    };
    await expect(joinCluster(again)).rejects.toMatchObject({
      code: 'name-in-use',
      message: expect.stringContaining('cannot be used again'),
    });
  });

  it('is not possible at a host that was removed itself: the others would not hear of it', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    await joinCluster(joining(folder, 'host-2', (await first.tokens.create()).token));
    const { token } = await first.tokens.create();
    await first.members.remove(hostId('host-1')); // at host-2, which tells it so
    await expect(joinCluster(joining(folder, 'host-3', token))).rejects.toMatchObject({
      code: 'unauthorized',
      message: expect.stringContaining('host-1 was removed'),
    });
    await expect(first.tokens.create()).rejects.toMatchObject({ code: 'unauthorized' });
  });

  it('is not possible where the same name may be given by another host that is cut off with half of them', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    const other = (name: string, issuer: boolean) => ({
      name: hostId(name),
      kind: 'full' as const,
      issuer,
      storageAddress: '127.0.0.1:5',
      haAddress: '127.0.0.1:6',
    });
    const join = async (name: string) =>
      joinCluster(joining(folder, name, (await first.tokens.create()).token));
    await first.members.merge([other('host-8', false)], hostId('host-8'));
    await join('host-2'); // nobody else gives names
    await first.members.merge([other('host-9', true)], hostId('host-9'));
    await expect(join('host-3')).rejects.toMatchObject({
      code: 'conflict',
      message: expect.stringContaining('host-1 cannot reach host-2, host-8, host-9'),
    });
    first.reached.push(hostId('host-2'));
    await expect(join('host-3')).rejects.toMatchObject({ code: 'conflict' });
    first.reached.push(hostId('host-8'));
    await join('host-3');
  });

  it('refuses a name in use, also when two ask at once, and requests that make no sense', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    const tokens = await Promise.all([1, 2, 3].map(() => first.tokens.create()));
    const [a, b, c] = tokens.map(({ token }) => token) as [string, string, string];
    const taken = { ...joining(folder, 'other', a), name: 'host-1' };
    await expect(joinCluster(taken)).rejects.toMatchObject({ code: 'name-in-use' });
    const both = await Promise.allSettled([
      joinCluster(joining(folder, 'host-2', a)), // a refusal does not use the token up
      joinCluster({
        ...joining(folder, 'other', b),
        name: 'host-2',
        storageAddress: '127.0.0.1:3',
        haAddress: '127.0.0.1:4',
      }),
    ]);
    expect(both.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
    const token = readJoinToken(c);
    const { request } = await createHostRequest('host-3');
    const wrong: JsonValue[] = [
      null,
      {},
      { name: 'host-3', kind: 'full', ...parked },
      { name: 'host-3', kind: 'half', ...parked, request, supportedLevel },
      { name: '../x', kind: 'full', ...parked, request },
      { name: 'host-3', kind: 'full', ...parked, request: 'garbage', supportedLevel },
    ];
    for (const asked of wrong) {
      await expect(requestJoin(first.address, token, asked)).rejects.toMatchObject({
        code: 'bad-request',
      });
    }
    expect(first.members.list()).toHaveLength(2);
  });

  it('works on a machine whose clock is a day ahead', async () => {
    const folder = await temporaryFolder();
    const { token, expiresAt } = await (await newCluster(folder)).tokens.create();
    // The issuer's TLS goes by the real clock.
    vi.useFakeTimers({ toFake: ['Date'], now: expiresAt + 24 * 3_600_000 });
    cleanUp(() => vi.useRealTimers());
    await joinCluster(joining(folder, 'host-2', token));
    expect(existsSync(join(folder, 'host-2'))).toBe(true);
  });

  it('is refused with an expired token', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    const read = (name: string) => readFileSync(join(folder, 'first', name), 'utf8');
    const described = { cluster: 'lab', issuer: hostId('host-1'), addresses: [first.address] };
    const authority = { certificate: read('ca.crt'), key: read('ca.key') };
    const expired = await createJoinToken(authority, described, -60_000);
    await expect(joinCluster(joining(folder, 'host-2', expired))).rejects.toMatchObject({
      code: 'unauthorized',
      message: expect.stringMatching(/expired \(valid until 20/),
    });
    expect(existsSync(join(folder, 'host-2'))).toBe(false);
  });

  it('is refused with a token of another cluster or another issuer, and with half a token', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    const described = { cluster: 'lab', issuer: hostId('host-1'), addresses: [first.address] };
    const foreign = await createJoinToken(await createAuthority('lab'), described);
    await expect(joinCluster(joining(folder, 'host-2', foreign))).rejects.toMatchObject({
      code: 'unauthorized',
    });
    const read = (name: string) => readFileSync(join(folder, 'first', name), 'utf8');
    const other = await createJoinToken(
      { certificate: read('ca.crt'), key: read('ca.key') },
      { ...described, issuer: hostId('host-9') },
    );
    await expect(joinCluster(joining(folder, 'host-2', other))).rejects.toMatchObject({
      message: expect.stringContaining('host-9'),
    });
    const { token } = await first.tokens.create();
    for (const text of [
      '',
      'nonsense',
      token.slice(0, 500),
      token.slice(0, -30),
      token.slice(17),
    ]) {
      await expect(joinCluster(joining(folder, 'host-2', text))).rejects.toMatchObject({
        code: 'bad-request',
      });
    }
    await joinCluster(joining(folder, 'host-2', `  ${token}\n`));
  });

  it('gives the CA key to the first full host of a second site', async () => {
    const folder = await temporaryFolder();
    const host = { dir: join(folder, 'first'), name: 'a1', site: 'a', ...parked };
    const reached: HostId[] = [];
    const { configFile } = await initCluster({ ...host, cluster: 'lab' });
    const first = await run(configFile, undefined, reached);
    for (const [name, hasCaKey] of Object.entries({
      a2: true,
      a3: true,
      a4: false,
      b1: true,
      b2: false,
    })) {
      const { token } = await first.tokens.create();
      const made = await joinCluster({ ...joining(folder, name, token), site: name.slice(0, 1) });
      expect([name, made.hasCaKey]).toEqual([name, hasCaKey]);
      reached.push(hostId(name));
    }
  });

  it('counts no holder of the key of another CA when it gives a new host the key', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    const own = first.members.list()[0];
    const stale = [2, 3].map((at) => ({
      ...own,
      name: `stale-${at}`,
      storageAddress: `127.0.0.1:${at}0`,
      haAddress: `127.0.0.1:${at}1`,
      issuer: false,
      caKeySent: true,
      ca: 'other',
    }));
    await first.members.merge(stale, own.name);
    await joinCluster(joining(folder, 'host-2', (await first.tokens.create()).token));
    expect(first.members.get(hostId('host-2'))?.caKeySent).toBe(true);
  });

  it('says who can be asked, where this host can not make tokens', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    const made = await joinCluster(joining(folder, 'host-2', (await first.tokens.create()).token));
    const second = await run(made.configFile);
    fs.rmSync(join(second.config.dataDir, 'ca.key'));
    await expect(second.tokens.create()).rejects.toMatchObject({
      code: 'unauthorized',
      message: expect.stringContaining('run the command on host-1'),
      hint: '', // the message says what to do
    });
  });

  it('that this machine could not carry out makes no member of the cluster', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    const { token } = await first.tokens.create();
    const wanted = joining(folder, 'host-2', token);
    const slips = [
      { haAddress: wanted.storageAddress }, // the same twice
      { dir: join(folder, 'x'.repeat(100)) }, // no room for sockets
      { storageAddress: first.address }, // copied from the first host's command, which runs
      { storageAddress: '192.0.2.1:7440' }, // not this machine's
      { haAddress: '0.0.0.0:7441' }, // where nobody finds it
    ];
    for (const slip of slips) {
      await expect(joinCluster({ ...wanted, ...slip })).rejects.toMatchObject({
        code: 'bad-request',
      });
    }
    expect(first.members.list().map((member) => member.name)).toEqual(['host-1']);
    await joinCluster(wanted);
  });

  it('asks the issuer where others find it, though it listens everywhere', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    first.config.storage.address = '0.0.0.0:7440';
    const { token } = await first.tokens.create();
    expect(readJoinToken(token).addresses[0]).toBe('127.0.0.1:7440');
  });

  it('says when nobody answers', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    const { token } = await first.tokens.create();
    await first.transport.stop();
    await expect(joinCluster(joining(folder, 'host-2', token))).rejects.toMatchObject({
      code: 'unreachable',
    });
    expect(readdirSync(folder)).toEqual(['first']);
  });

  it('entitles to one line only, never to a session', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    const { credentials } = readJoinToken((await first.tokens.create()).token);
    const client = rawClient(first.address, credentials);
    client.socket.write(lengthPrefixed('holdfast transport 2'));
    client.socket.write(`${'x'.repeat(2 * 1024 * 1024)}`);
    await client.closed;
    expect(first.ups).toEqual([]);
    expect(client.received().toString()).toBe('holdfast join 1\n');
  });
});

describe('a signing request', () => {
  it('must be signed by its own key, which is one of P-256', async () => {
    const ca = await createAuthority('lab');
    const { request } = await createHostRequest('host-2');
    const bytes = Buffer.from(request.replace(/-----[A-Z ]+-----|\s/g, ''), 'base64');
    bytes[bytes.length - 3] = (bytes[bytes.length - 3] as number) ^ 1;
    const forged = `-----BEGIN CERTIFICATE REQUEST-----\n${bytes.toString('base64')}\n-----END CERTIFICATE REQUEST-----\n`;
    await expect(signHost(ca, forged, 'host-2')).rejects.toMatchObject({ code: 'bad-request' });
    await expect(signHost(ca, request, 'Host 2')).rejects.toMatchObject({ code: 'bad-request' });
    expect(await signHost(ca, request, 'host-2')).toContain('BEGIN CERTIFICATE');
  });
});

describe('the feature level', () => {
  it('of an old issuer ends the join in the handshake', async () => {
    const first = await newCluster(await temporaryFolder());
    const token = readJoinToken((await first.tokens.create()).token);
    const old = createTlsServer({ ALPNProtocols: ['holdfast-level-6'] }).listen(0, '127.0.0.1');
    onTestFinished(() => void old.close());
    await once(old, 'listening');
    const address = `127.0.0.1:${(old.address() as AddressInfo).port}`;
    await expect(requestJoin(address, token, {})).rejects.toMatchObject({
      code: 'upgrade-required',
    });
  });

  const levelFile = (dir: string) => statePaths(join(dir, 'data')).level;
  const levelsIn = (dir: string) => parseLevelFile(readFileSync(levelFile(dir), 'utf8'));

  const lastLevels = { floor: oldestLevel, level: oldestLevel };

  async function joinAsLastRelease(first: Awaited<ReturnType<typeof newCluster>>) {
    const token = readJoinToken((await first.tokens.create()).token);
    const { request } = await createHostRequest('host-2');
    const asked = { name: 'host-2', kind: 'full', ...parked, request, supportedLevel: oldestLevel };
    return requestJoin(first.address, token, asked);
  }

  it('of a new cluster is the newest, and a host that joins gets that of its issuer', async () => {
    const folder = await temporaryFolder();
    const first = await newCluster(folder);
    expect(levelsIn(join(folder, 'first'))).toEqual(newClusterLevels);
    const joinAt = async (name: string, levels: Levels) => {
      first.cluster.levels = () => levels;
      await joinCluster(joining(folder, name, (await first.tokens.create()).token));
      return join(folder, name);
    };
    await expect(joinAt('host-2', { floor: 6, level: 6 })).rejects.toMatchObject({
      code: 'upgrade-required',
      hint: expect.stringContaining('holdfast host remove host-2'),
    });
    expect(existsSync(join(folder, 'host-2'))).toBe(false);
    const finishing = { floor: 8, level: 7 };
    expect(levelsIn(await joinAt('host-3', finishing))).toEqual(finishing);
    expect(levelsIn(await joinAt('host-4', newClusterLevels))).toEqual(newClusterLevels);
    expect(first.members.get(hostId('host-4'))).not.toHaveProperty('supportedLevel');
  });

  it('lets a host have a name that is no DNS label', async () => {
    const folder = await temporaryFolder();
    const name = 'Pve_1.example.com';
    const made = await initCluster({ dir: join(folder, 'first'), cluster: 'lab', name, ...parked });
    const first = await run(made.configFile);
    const joinAs = async (other: string) =>
      joinCluster({
        ...joining(folder, other, (await first.tokens.create()).token),
        dir: join(folder, 'next'),
      });

    await expect(joinAs(name.toLowerCase())).rejects.toThrow('only in case');
    const second = await run((await joinAs('pve2.example.com')).configFile);
    expect(second.members.list().map((one) => one.name)).toEqual([name, 'pve2.example.com']);
  });

  it('keeps the last release from joining, except at its own level', async () => {
    const first = await newCluster(await temporaryFolder());
    await expect(joinAsLastRelease(first)).rejects.toThrow(
      `requires feature level ${supportedLevel}`,
    );
    expect(first.members.list()).toHaveLength(1);
    first.cluster.levels = () => lastLevels;
    expect(await joinAsLastRelease(first)).toHaveProperty('certificate');
  });

  it('that rises while the last release joins leaves it without a certificate', async () => {
    const first = await newCluster(await temporaryFolder());
    first.cluster.levels = () => (first.members.list().length > 1 ? newClusterLevels : lastLevels);
    await expect(joinAsLastRelease(first)).rejects.toMatchObject({ code: 'upgrade-required' });
  });
});
