// `holdfast doctor` on a host whose daemon is down, with real files and loopback sockets, and its verdicts on conditions
// that a test cannot cause cheaply.

import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import {
  appendFileSync,
  chmodSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { parseDocument } from 'yaml';
import { findSubject } from '../../../../src/cli/setup/doctor-subject.ts';
import { statePaths } from '../../../../src/daemon/config.ts';
import { judgeMtus } from '../../../../src/daemon/doctor/bridged-traffic-checks.ts';
import { checkClock } from '../../../../src/daemon/doctor/clock-checks.ts';
import { runCheck } from '../../../../src/daemon/doctor/doctor.ts';
import type { Finding, Subject } from '../../../../src/daemon/doctor/finding.ts';
import { checkTpm } from '../../../../src/daemon/doctor/firmware-checks.ts';
import { checkBridges, checkKvm } from '../../../../src/daemon/doctor/guest-checks.ts';
import {
  checkMtu,
  checkPorts,
  judgeRoundTrip,
} from '../../../../src/daemon/doctor/network-checks.ts';
import {
  cannotWrite,
  judgeFileSystem,
  judgeSyncs,
} from '../../../../src/daemon/doctor/storage-checks.ts';
import { caRotationWarnings } from '../../../../src/manager/diagnosis/warnings/ca-key.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { openLocalDisk } from '../../../../src/platform/disk/disk.ts';
import { openMembers } from '../../../../src/platform/net/members.ts';
import { link, machine, run } from './fixture.ts';

const network = `127.${randomInt(1, 255)}.${randomInt(0, 256)}`;
const h2 = {
  name: hostId('h2'),
  kind: 'full',
  issuer: false,
  storageAddress: `${network}.2:7440`,
  haAddress: `${network}.2:7441`,
};

describe('with the daemon down', () => {
  const dir = join(mkdtempSync(join(tmpdir(), 'hf-doctor-')), 'h1');
  const servers: Server[] = [];
  afterEach(() => {
    for (const server of servers) server.close();
    rmSync(join(dir, '..'), { recursive: true, force: true });
  });

  it('every check reports, and every problem has a fix', async () => {
    await run('cluster', 'init', '--dir', dir, '--host', 'h1', '--address', `${network}.1`);
    const { members } = statePaths(join(dir, 'data'));
    await (await openMembers(members)).merge([h2]);
    for (const host of [`${network}.1`, `${network}.2`]) {
      const server = createServer((socket) => socket.destroy()).listen(7440, host);
      servers.push(server);
      await once(server, 'listening');
    }
    const config = join(dir, 'config.yaml');
    const document = parseDocument(readFileSync(config, 'utf8'));
    document.setIn(['hypervisor', 'accelerator'], 'tcg');
    writeFileSync(config, String(document));
    const before = readdirSync(dir, { recursive: true });

    const { status, out } = await run('doctor', '--json', '--context', join(dir, 'context.yaml'));
    const { host, ok, checks } = JSON.parse(out) as {
      host: string;
      ok: boolean;
      checks: Finding[];
    };
    expect({ status, host, ok }).toEqual({ status: 1, host: 'h1', ok: false });
    const said = (name: string) =>
      checks
        .filter(({ check }) => check === name)
        .map((one) => `${one.status}: ${one.text}`)
        .join('\n');
    expect(said('daemon')).toMatch(/^failed: h1 does not answer/);
    expect(said('kvm')).toMatch(/^warning: KVM is turned off/);
    expect(said('qemu')).toMatch(/^ok: QEMU \d/);
    expect(said('qemu')).toMatch(/^ok: OVMF.*\n.*2023.*\nok: swtpm starts/m);
    expect(said('bridges')).not.toBe('');
    expect(said('file-system')).toContain(join(dir, 'data'));
    expect(said('fsync')).toMatch(/median [\d.]+ ms/);
    expect(said('ports')).toMatch(/^failed: .*:7440 is in use.*\nok: .*:7441 is free$/);
    expect(said('round-trip')).toMatch(/h2, storage .* ms.*\nfailed: h2, HA .*refused$/);
    expect(said('mtu')).toMatch(/^skipped: h2: MTU \d+ on lo/);
    expect(checks.filter((one) => /failed|warning/.test(one.status) && !one.fix)).toEqual([]);
    expect(readdirSync(dir, { recursive: true })).toEqual(before);

    const store = await openLocalDisk(statePaths(join(dir, 'data')).store);
    const silent = await findSubject({ options: {}, io: { env: {} } } as never, { dir }).finally(
      () => store.close(),
    );
    expect(silent.findings[0]?.text).toContain(`runs as process ${process.pid}`);
    expect(await checkPorts(silent.subject, machine([]))).toMatchObject([
      { status: 'ok' },
      { status: 'ok' },
    ]);

    appendFileSync(config, 'colour: red\n');
    const invalid = await run('doctor', '--dir', dir);
    expect(invalid.out).toMatch(/^failed +daemon .*colour/m);
    expect(invalid.err).toContain('checking KVM ...\nchecking QEMU ...\n');
  });
});

const withHosts = (...hosts: object[]): Subject => ({
  dir: '/',
  config: null,
  kernel: null,
  isUnknown: false,
  status: { answeredBy: 'h1', hosts } as never,
});

it('a check that hangs is named', async () => {
  const hang = () => new Promise<never>(() => undefined);
  expect(await runCheck({ name: 'qemu', title: 'the jail', limitMs: 10, run: hang })).toMatchObject(
    [
      {
        check: 'qemu',
        status: 'failed',
        cause: 'check-failed',
        text: 'Cannot check the jail: no result within 0.01 s',
      },
    ],
  );
});

it('a swtpm that is installed but does not start is reported with its complaint', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'hf-doctor-'));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });
  chmodSync(folder, 0o755);
  writeFileSync(join(folder, 'swtpm'), '#!/bin/sh\necho no libtpms >&2', { mode: 0o755 });
  vi.stubEnv('PATH', `${folder}:${process.env['PATH']}`);
  expect(await checkTpm(withHosts())).toMatchObject({
    status: 'warning',
    text: expect.stringMatching(/does not start.*: no libtpms$/),
  });
});

it("KVM is judged by the daemon's test", async () => {
  const kvm = (capabilities: object) => checkKvm(withHosts({ name: 'h1', capabilities }));
  expect(await kvm({ accelerator: 'kvm' })).toMatchObject({ status: 'ok' });
  expect(
    await kvm({ accelerator: 'tcg', fallbackReason: 'there is no /dev/kvm', kvmDevice: 'missing' }),
  ).toMatchObject({ status: 'warning', fix: expect.stringContaining('modprobe') });
});

it.each([
  [[], [], 'reachable', 'ok'],
  [['h2'], [], 'unreachable', 'failed'],
  [[], ['h1'], 'reachable', 'failed'],
  [[], [], 'unreachable', 'skipped'],
])("the MTU is judged by the daemons' probes: %j, %j, %s", async (own, other, storage, status) => {
  const subject = withHosts(
    { name: 'h1', blackHoles: own, detours: [] },
    { name: 'h2', blackHoles: other, storage },
  );
  expect(await checkMtu(subject, [h2], machine([link('lo')]))).toMatchObject([{ status }]);
});

it.each([
  ['unreachable', []],
  ['reachable', ['h2']],
])(
  'the MTU is suspected if a host accepts connections, but has no session: %s, detours %s',
  async (storage, detours) => {
    const server = createServer((socket) => socket.destroy()).listen(0, `${network}.3`);
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const storageAddress = `${network}.3:${(server.address() as AddressInfo).port}`;
    const subject = withHosts(
      { name: 'h1', blackHoles: [], detours },
      { name: 'h2', storage, blackHoles: [] },
    );
    expect(
      await checkMtu(subject, [{ ...h2, storageAddress }], machine([link('lo')])),
    ).toMatchObject([{ status: 'warning', fix: expect.stringContaining('ping -M do -s 1472') }]);
  },
);

it('a host with another CA is named as such, and the MTU is not suspected', async () => {
  const caMarks = () => ['h1', 'h2'].map((name) => ({ name, ca: name }));
  const warnings = caRotationWarnings({
    self: 'h1',
    caMarks,
    presentsOtherCa: () => false,
  } as never);
  const subject = withHosts({ name: 'h1', blackHoles: [] }, { name: 'h2', storage: 'unreachable' });
  Object.assign(subject.status ?? {}, { warnings });
  expect(await checkMtu(subject, [h2], machine([link('lo')]))).toEqual([
    {
      check: 'daemon',
      status: 'failed',
      text: expect.stringContaining('h2 has another CA than h1'),
      fix: expect.stringContaining('rotate-ca request'),
      cause: 'other-ca',
    },
  ]);
});

describe('bridges', () => {
  it("are warned of for the daemon's verdict on their MTU, and if another host has a larger one", () => {
    const networkFaults = [{ bridge: 'br0', vlan: 20, cause: 'mtu', mtu: 1500 }];
    const subject = withHosts(
      { name: 'h1', capabilities: { networkFaults } },
      { name: 'h2', capabilities: { bridgeMtus: { br0: 9000, br1: 1500 } } },
    );
    const bridges = ['br0', 'br1'].map((name) => ({ name, mtu: 1500 }));
    expect(judgeMtus(subject, bridges, []).map(({ text }) => text)).toEqual([
      'VLAN 20 of bridge br0 loses packets of 1500 bytes or more',
      'br0 has an MTU of 1500 here, and of 9000 on h2',
    ]);
  });

  const br0 = { ...link('br0'), linkinfo: { info_kind: 'bridge' } };
  const uplink = { ...link('eno1'), master: 'br0' };
  const tap = { ...link('tap0'), master: 'br0', linkinfo: { info_kind: 'tun' } };
  const stp = { ...br0, linkinfo: { info_kind: 'bridge', info_data: { stp_state: 1 } } };

  it.each([
    ['with uplink eno1', [br0, uplink, tap]],
    ['There is no bridge', [link('eno1'), { ...br0, ifname: 'docker0' }]],
    ['is down', [{ ...br0, flags: [] }, uplink]],
    ['has no uplink', [br0, tap]],
    ['no carrier', [br0, { ...uplink, flags: ['UP'] }]],
    ['runs STP', [stp, uplink]],
  ])('%s', (text, interfaces) => {
    expect(checkBridges(withHosts(), interfaces)).toMatchObject([
      { text: expect.stringContaining(text) },
    ]);
  });

  it('are compared with those of the other hosts', () => {
    const subject = withHosts({ name: 'h2', capabilities: { bridges: ['br0', 'br1', 'docker0'] } });
    expect(checkBridges(subject, [br0, uplink])).toMatchObject([
      { status: 'ok' },
      { status: 'warning', text: expect.stringContaining('br1 is on h2 but not here') },
    ]);
  });
});

it.each([
  [0xef53, 50, 'ok'],
  [0xef53, 5, 'warning'],
  [0x2fc1_2fc1, 50, 'warning'],
  [0x1234, 50, 'warning'],
  [0x6969, 50, 'failed'],
  [0x0102_1994, 50, 'failed'],
])('a file system of type %i with %i of 100 bytes free is %s', (type, freeBytes, status) => {
  expect(judgeFileSystem('/d', { type, totalBytes: 100, freeBytes }, 80).status).toBe(status);
});

it.each([
  [[1, 1, 100], 'ok'],
  [[40, 40, 1], 'warning'],
  [[1, 1, 2000], 'failed'],
])('syncs of %j ms are %s', (durationsMs, status) => {
  expect(judgeSyncs('/d', durationsMs, 2000).status).toBe(status);
});

it.each([
  ['storage', 1, 'ok'],
  ['storage', 20, 'warning'],
  ['ha', 20, 'ok'],
  ['ha', 200, 'failed'],
] as const)('a round trip on the %s network of %i ms is %s', (name, roundTripMs, status) => {
  const result = { outcome: 'accepted', roundTripMs } as const;
  expect(judgeRoundTrip('h2', name, { host: 'h2', port: 1 }, result).status).toBe(status);
});

it.each([
  [200, 'ok'],
  [450, 'failed'],
] as const)('a round trip to a witness of %i ms is %s', (roundTripMs, status) => {
  const result = { outcome: 'accepted', roundTripMs } as const;
  expect(judgeRoundTrip('w', 'storage', { host: 'w', port: 1 }, result, true).status).toBe(status);
});

it('warns of a clock that is not synchronised, and of one that differs', async () => {
  const hosts = [0, -600_000, null].map((clockOffsetMs, n) => ({ name: `h${n}`, clockOffsetMs }));
  expect(await checkClock({ status: { hosts } as Subject['status'] }, false)).toMatchObject([
    { status: 'warning', fix: expect.stringContaining('chrony') },
    { status: 'warning', text: expect.stringContaining('h1 is 10 min behind') },
  ]);
  expect(await checkClock({ status: null }, true)).toMatchObject([{ status: 'ok' }]);
});

it('a host with a read-only directory is to be emptied before a restart', () => {
  const error = Object.assign(new Error('EROFS'), { code: 'EROFS' });
  expect(cannotWrite('/data', error, 'h1').fix).toContain('holdfast host maintenance on h1');
});
