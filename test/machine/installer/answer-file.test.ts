import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { createJoinCode } from '../../../src/daemon/join/invitation.ts';
import { AnswerFile, type Hardware } from '../../../src/installer/answers/answer-file.ts';
import { layoutOf } from '../../../src/installer/plan.ts';
import type { InvalidFile } from '../../../src/yaml/problems.ts';
import { runCaptured, testFolder } from '../cli/run-cli.ts';

const code = createJoinCode();
const key = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)} you@example.com`;
const sample = `cluster: {name: lab, firstHost: h1, code: ${code}}
rootPassword: correct horse
gateway: 192.0.2.1
hosts:
  - name: h1
    drives: [A1, 007]
    ports: [52:54:00:00:01:01, 52-54-00-00-01-0A]
    address: 192.0.2.11/24
  - name: h2
    drives: [B1]
    ports: [5254.0000.0201]
    address: 192.0.2.12/24
`;

function machine(serials: readonly string[], macs: readonly string[]): Hardware {
  const plain = { model: null, sizeBytes: 2 ** 40, sectorBytes: 512, wwn: null };
  return {
    drives: serials.map((serial, index) => ({
      ...{ ...plain, isMedium: false, isInUse: false, contents: [], sameAs: [] },
      ...{ path: `/dev/nvme${index}n1`, serial },
      id: serials.filter((other) => other === serial).length === 1 ? serial : null,
    })),
    ports: macs.map((mac, index) => ({ name: `eno${index}`, mac })),
  };
}

const first = machine(['OTHER', '007', 'a1'], ['52:54:00:00:01:01', '52:54:00:00:01:0a']);
const second = machine(['B1'], ['52:54:00:00:02:01', '52:54:00:00:02:02']);
const read = (text: string) => new AnswerFile(text, 'a.yaml');

function mistakes(work: () => unknown): readonly string[] {
  try {
    work();
    return [];
  } catch (error) {
    return (error as InvalidFile).lines;
  }
}

describe('a machine', () => {
  it('takes the entry that names its drives, and only those drives', () => {
    const { plan, drives } = read(sample).forMachine(first);
    expect(drives.map(({ path }) => path)).toEqual(['/dev/nvme2n1', '/dev/nvme1n1']);
    expect(plan.membership).toEqual({
      by: 'creating',
      cluster: 'lab',
      invitation: { code, hosts: ['h2'] },
    });
    expect(layoutOf(plan.network)).toEqual({
      eno0: { type: 'port', mac: '52:54:00:00:01:01' },
      eno1: { type: 'port', mac: '52:54:00:00:01:0a' },
      bond0: { type: 'bond', ports: ['eno0', 'eno1'], mode: 'active-backup' },
      br0: {
        ...{ type: 'bridge', uplink: 'bond0', vlans: [] },
        ...{ addresses: ['192.0.2.11/24'], gateways: ['192.0.2.1'] },
      },
    });
  });

  it('joins the first host with the code, however that was typed', () => {
    const typed = code.toLowerCase().replaceAll('-', '').replaceAll('0', 'o');
    const { plan } = read(sample.replace(code, typed)).forMachine(second);
    expect(plan.membership).toEqual({ by: 'code', address: '192.0.2.11', code });
  });

  it('gets a tagged address, and a storage network on a VLAN or on its own port', () => {
    const text = `vlan: 10\n${sample}`
      .replace('.11/24', '$&\n    storage: {address: 10.0.0.11/24, vlan: 20}')
      .replace(
        '.12/24',
        '$&\n    storage: {address: 10.0.0.12/24, ports: 525400000202, mtu: 9000}',
      );
    expect(layoutOf(read(text).forMachine(first).plan.network)).toMatchObject({
      'br0.10': { type: 'vlan', on: 'br0', id: 10, addresses: ['192.0.2.11/24'] },
      storage: { type: 'vlan', on: 'br0', id: 20, addresses: ['10.0.0.11/24'] },
    });
    expect(layoutOf(read(text).forMachine(second).plan.network)['eno1']).toEqual({
      ...{ type: 'port', mac: '52:54:00:00:02:02' },
      ...{ addresses: ['10.0.0.12/24'], mtu: 9000 },
    });
  });

  it("gets the file's bond, even on one port with LACP, unless it has its own", () => {
    const text = `bond: {mode: 802.3ad, lacpRate: slow}\n${sample}`.replace(
      '.11/24',
      '$&\n    bond: {mode: active-backup, primary: 5254.0000.010a, upDelayMs: 35000}',
    );
    const bond0 = (hardware: Hardware) =>
      layoutOf(read(text).forMachine(hardware).plan.network)['bond0'];
    expect(bond0(first)).toEqual({
      ...{ type: 'bond', ports: ['eno0', 'eno1'], mode: 'active-backup' },
      ...{ primary: 'eno1', upDelayMs: 35000 },
    });
    expect(bond0(second)).toEqual({
      type: 'bond',
      ports: ['eno0'],
      mode: '802.3ad',
      lacpRate: 'slow',
    });
  });

  it.each([
    [['X'], 'a.yaml:4: hosts: no entry names a drive of this machine, which has X'],
    [['A1'], 'a.yaml:6: hosts[0].drives[1]: this machine has no such drive; it has A1'],
    [['A1', '007', '007'], 'a.yaml:6: hosts[0].drives[1]: 2 drives of this machine have this'],
    [['A1', '007', 'B1'], 'a.yaml:10: hosts[1].drives: names a drive of this machine, as the'],
    [['B1'], 'a.yaml:11: hosts[1].ports[0]: this machine has no such port; it has 52:54:00'],
  ])('with the drives %j is refused', (serials, expected) => {
    const hardware = { ...first, drives: machine(serials, []).drives };
    expect(mistakes(() => read(sample).forMachine(hardware))).toEqual([
      expect.stringContaining(expected),
    ]);
  });
});

const otherDigit = code.endsWith('2') ? '3' : '2';

it.each([
  ['drives: [B1]', 'drive: [B1]', ':10: hosts[1].drive: '],
  ['[B1]', '[a1]', ':10: hosts[1].drives[0]: line 6 has this drive already'],
  ['[B1]', '[B1, B2, B3]', ':10: hosts[1].drives: has 3 entries'],
  ['name: h2', 'name: h1', ':9: hosts[1].name: line 5 has this name already'],
  ['.12/24', '.11/25', ':12: hosts[1].address: line 8 has this address already'],
  ['.12/24', '.12', ':12: hosts[1].address: expected an IP address with the prefix length'],
  ['.12/24', '.255/24', ':12: hosts[1].address: 192.0.2.255/24 is the first or last address'],
  ['192.0.2.12', '198.51.100.12', ':3: gateway: for h2, 192.0.2.1 is in no subnet of br0'],
  ['5254.0000.0201', 'eno1', ':11: hosts[1].ports[0]: expected the MAC address of a port'],
  ['.12/24', '$&\n    storage: {address: 10.0.0.2/24, vlan: 2}', ':9: hosts[1]: either all hosts'],
  ['firstHost: h1', 'firstHost: h9', ':1: cluster.firstHost: no entry of hosts has this name'],
  [`, code: ${code}`, '', ':1: cluster.code: is missing'],
  [`${code}}`, `${code.slice(0, -1)}${otherDigit}}`, ':1: cluster.code: this is no join code'],
  ['gateway:', `join: {address: 192.0.2.9, code: ${code}}\n$&`, ':3: join: give either this or'],
  ['rootPassword: correct horse', '', ':1: nobody could log in'],
  ['correct horse', '"correct\\nroot:horse"', ':2: rootPassword: expected 8 to 256 characters'],
  ...['!horse 12345678', '&horse 12345678', '*horse123', '“correct horse”', 'correct horse #1'].map(
    (typed) => ['correct horse', typed, ':2: rootPassword: YAML would not read this as it is'],
  ),
  [
    'gateway:',
    'encryptionPassphrase: correct horse #1\n$&',
    ':3: encryptionPassphrase: YAML would',
  ],
  ['[B1]', '[/dev/sda]', ":10: hosts[1].drives[0]: expected the drive's serial number"],
  [
    /^cluster.*/,
    `join: {address: 192.0.2.12, code: ${code}}`,
    ':12: hosts[1].address: join.address',
  ],
  ['192.0.2.12/24', '224.0.0.12/24', ':12: hosts[1].address: expected an IP address'],
  ['.12/24', '$&\n    gateway: 192.0.2.255', ':13: hosts[1].gateway: 192.0.2.255 is the broadcast'],
  ['[5254.0000.0201]', '[ffff.ffff.ffff]', ':11: hosts[1].ports[0]: expected the MAC address'],
  [
    /192.0.2.12\/24/,
    '$&\n    bond: {upDelayMs: 1000}\nbond: {mode: 802.3ad}',
    ":13: hosts[1].bond: replaces the file's bond, which has LACP",
  ],
  ['gateway:', 'bond: {mode: lacp}\n$&', ':3: bond.mode: expected one of active-backup, 802.3ad'],
  ['gateway:', 'bond: {lacpRate: slow}\n$&', ':3: bond.lacpRate: only a bond with `mode: 802.3ad`'],
  ['gateway:', 'bond: {upDelayMs: 35}\n$&', ':3: bond.upDelayMs: expected milliseconds in steps'],
  [
    '.11/24',
    '$&\n    bond: {primary: eno1}',
    ':9: hosts[0].bond.primary: expected one of the ports',
  ],
  ['rootPassword:', 'rootPasswordHash:', ':2: rootPasswordHash: expected a hash'],
  ['gateway:', `sshKeys: ${key.replace('AAAA you', ' you')}\n$&`, ':3: sshKeys: expected a public'],
  ['gateway:', 'timeServers: ["a\\nallow all"]\n$&', ':3: timeServers[0]: expected an IP address'],
  ['gateway:', 'encryptionPassphrase:\n$&', ':3: encryptionPassphrase: expected a passphrase'],
])('names the line, and no secret, of the mistake %#', (from, to, expected) => {
  const lines = mistakes(() => read(sample.replace(from, to)));
  expect(lines).toEqual([expect.stringContaining(`a.yaml${expected}`)]);
  expect(lines[0]).not.toMatch(new RegExp(`horse|${code.slice(0, 11)}`));
});

it.each([
  ["'&it''s #1 \\ $HOME' # a comment", "&it's #1 \\ $HOME"],
  ['a#b&c!d*e', 'a#b&c!d*e'],
  ['|-\n  &correct #1', '&correct #1'],
])('takes the password %j', (typed, text) => {
  const { plan } = read(sample.replace('correct horse', () => typed)).forMachine(first);
  expect(plan.rootPassword).toEqual({ text, isHash: false });
});

describe('hosts that do not fit together', () => {
  const twoHosts = (top: string, h1: string, h2: string): string =>
    `${top}
rootPassword: correct horse
hosts:
  - {name: h1, drives: A, ports: 525400000101, ${h1}}
  - {name: h2, drives: B, ports: 525400000201, ${h2}}`;
  const cluster = `cluster: {firstHost: h1, code: ${code}}`;
  const [one, two] = ['address: 192.0.2.11/24', 'address: 192.0.2.12/24'];
  const stored = (own: string, address: string, more = 'vlan: 20') =>
    `${own}, storage: {address: ${address}, ${more}}`;
  const routed = ', gateway: 192.0.2.1';

  it.each([
    [cluster, one, 'address: 2001:db8::12/64', 'hosts[1].address: h2 has no IPv4 address'],
    [cluster, one + routed, 'address: 198.51.100.12/24', 'hosts[1].address: h2 has no gateway'],
    [
      cluster,
      stored(one, '10.0.0.1/24'),
      stored(two, '10.0.1.2/24'),
      'storage.address: h2 has no gateway',
    ],
    [
      cluster,
      stored(one, '10.0.0.1/24'),
      stored(two, 'fd00::2/64'),
      'storage.address: h2 has no gateway',
    ],
    [
      `join: {address: 2001:db8::9, code: ${code}}`,
      one,
      two,
      'join.address: h1 has no IPv6 address',
    ],
  ])('are refused if no router could help, unless a script may: %#', (top, h1, h2, expected) => {
    const text = twoHosts(top, h1, h2);
    expect(mistakes(() => read(text))).toEqual([expect.stringContaining(expected)]);
    expect(read(`${text}\nscript: ./add-routes`).warnings()).toEqual([
      expect.stringContaining(expected),
    ]);
  });

  it.each([
    [one, `${two}, vlan: 10`, 'hosts[1].vlan: this subnet is in VLAN 10 here and untagged on h1'],
    [
      stored(one, '10.0.0.1/24'),
      stored(two, '10.0.0.2/24', 'vlan: 21'),
      'storage.vlan: this subnet',
    ],
    [stored(one + routed, '10.0.0.1/24'), stored(two + routed, '10.0.1.2/24'), 'in another subnet'],
    [
      stored(one, '10.0.0.1/24', 'ports: 525400000102, mtu: 9000'),
      stored(two, '10.0.0.2/24', 'ports: 525400000202'),
      'storage.mtu: the MTU is 1500 here and 9000 on h1',
    ],
    [one, `${two}, gateway: 192.0.2.0`, 'hosts[1].gateway: 192.0.2.0 is the network address'],
    [one + routed, 'address: 198.51.100.12/24, gateway: 198.51.100.1, vlan: 7', null],
  ])('get a warning if switches and routers can make it work: %#', (h1, h2, expected) => {
    expect(read(twoHosts(cluster, h1, h2)).warnings()).toEqual(
      expected === null ? [] : [expect.stringContaining(expected)],
    );
  });

  it('get a warning if they cannot look up a time server', () => {
    const top = `${cluster}\ntimeServers: [192.0.2.1, ntp.example.com]`;
    expect(read(twoHosts(top, one, two)).warnings()).toEqual([
      'a.yaml:2: timeServers[1]: is a name, and the file has no dns to look it up',
    ]);
    expect(read(twoHosts(`${top}\ndns: [192.0.2.1]`, one, two)).warnings()).toEqual([]);
  });

  it('get a warning if they cannot reach a name server', () => {
    expect(
      read(twoHosts(`${cluster}\ndns: [192.0.2.1, 198.51.100.1]`, one, two)).warnings(),
    ).toEqual([
      'a.yaml:2: dns[1]: h1 has no gateway for IPv4, and 198.51.100.1 is outside its subnets',
    ]);
  });
});

it('prints a template that is valid once it has a key, with a new code each time', async () => {
  const file = join(testFolder(), 'answers.yaml');
  const { out } = await runCaptured(['installer', 'template']);
  expect((await runCaptured(['installer', 'template'])).out).not.toBe(out);
  writeFileSync(file, out);
  expect(await runCaptured(['installer', 'check', file])).toMatchObject({
    status: 2,
    err: expect.stringContaining('nobody could log in'),
  });
  writeFileSync(file, out.replace(/# - ssh.*/, `- ${key}`));
  expect(await runCaptured(['installer', 'check', file])).toMatchObject({
    out: expect.stringContaining('valid, and has 3 hosts'),
    err: expect.stringMatching(/^warning: .*sshKeys: root has no password.*\n$/),
  });
});

it('installs nothing on a machine that has not booted the installer', async () => {
  expect(await runCaptured(['installer', 'start', 'answers.yaml'])).toMatchObject({
    status: 2,
    err: expect.stringContaining('only on a machine that has booted the installer'),
  });
});
