// What `cluster init` and `host join` choose by themselves, and how commands find the host of their machine.

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import {
  defaultHostName,
  firstHostAddresses,
  joiningAddresses,
} from '../../../../src/cli/setup/defaults.ts';
import { hasItsPlace } from '../../../../src/cli/setup/start-host.ts';
import { localContext } from '../../../../src/cli/shell/local-host.ts';
import { chooseAddress, stableAddress } from '../../../../src/daemon/setup/machine-network.ts';
import { unitFor } from '../../../../src/daemon/setup/service.ts';
import { testFolder } from '../run-cli.ts';
import { link, machine, quietIo, run } from './fixture.ts';

let folder: string;
beforeEach(() => {
  folder = testFolder();
});

describe('the address of a first host', () => {
  const [eno1, eno2] = [link('eno1', '192.0.2.1'), link('eno2', '198.51.100.1')];
  const via = (dev: string, more = {}) => ({ dev, ...more });

  it.each([
    ['the default route', machine([eno1, eno2], [via('eno2')]), ['198.51.100.1']],
    [
      'the lower metric',
      machine([eno1, eno2], [via('eno2', { metric: 9 }), via('eno1')]),
      ['192.0.2.1'],
    ],
    [
      'the source of the route',
      machine([eno1, eno2], [via('eno1', { prefsrc: '198.51.100.1' })]),
      ['198.51.100.1'],
    ],
    ['the only address', machine([link('docker0', '172.17.0.1'), eno1]), ['192.0.2.1']],
    [
      'a link with a carrier',
      machine([{ ...eno1, flags: ['UP'] }, eno2], [via('eno1')]),
      ['198.51.100.1'],
    ],
    [
      'the primary address',
      machine([link('eno1', '192.0.2.1', { local: '192.0.2.9', secondary: true })], [via('eno1')]),
      ['192.0.2.1'],
    ],
    ['IPv4 before IPv6', machine([link('eno1', 'fd00::1', '192.0.2.1')]), ['192.0.2.1']],
    [
      'a stable IPv6 address',
      machine([
        link(
          'eno1',
          { local: 'fd00::9', temporary: true },
          { local: 'fe80::1', scope: 'link' },
          'fd00::1',
        ),
      ]),
      ['fd00::1'],
    ],
    [
      'both of two routes',
      machine([eno1, eno2], [{ nexthops: [via('eno1'), via('eno2')] }]),
      ['192.0.2.1', '198.51.100.1'],
    ],
    ['nothing', machine([link('lo', { local: '127.0.0.1', scope: 'host' })]), []],
  ])('follows %s', (_what, network, expected) => {
    expect(chooseAddress(network).best.map(({ address }) => address)).toEqual(expected);
  });

  it('is a question if there are several', async () => {
    await expect(
      firstHostAddresses(quietIo, {}, async () => machine([eno1, eno2])),
    ).rejects.toMatchObject({
      message: expect.stringContaining('192.0.2.1 (eno1), 198.51.100.1 (eno2). At which'),
      hint: expect.stringContaining('--address 192.0.2.1'),
    });
  });

  it.each([
    [{}, '192.0.2.1:7440', '192.0.2.1:7441'],
    [{ address: 'fd00::1' }, '[fd00::1]:7440', '[fd00::1]:7441'],
    [{ storageAddress: '10.0.0.1:9' }, '10.0.0.1:9', '10.0.0.1:7441'],
    [{ haAddress: '10.0.1.1:7441' }, '192.0.2.1:7440', '10.0.1.1:7441'],
    [{ address: '10.0.1.1', storageAddress: '10.0.0.1:7440' }, '10.0.0.1:7440', '10.0.1.1:7441'],
  ])('yields to the options %j', async (options, storage, ha) => {
    expect(await firstHostAddresses(quietIo, options, async () => machine([eno1]))).toEqual({
      storage,
      ha,
    });
  });
});

describe('the address of a joining host', () => {
  const none = async () => machine([]);

  it('is the one from which it reaches the issuer', async () => {
    expect(await joiningAddresses({}, ['127.0.9.1:1', '127.0.9.1:2'], none)).toEqual({
      storage: '127.0.0.1:7440',
      ha: '127.0.0.1:7441',
    });
  });

  it.each([
    ['127.0.9.1:2', '127.0.9.2:7441'],
    ['127.0.8.1:2', '127.0.0.1:7441'],
  ])('serves both networks only if that of the issuer does (%s)', async (issuerHa, ha) => {
    const options = { storageAddress: '127.0.9.2:7440' };
    expect(await joiningAddresses(options, ['127.0.9.1:1', issuerHa], none)).toMatchObject({ ha });
  });

  it('is no privacy address', () => {
    const eno1 = link('eno1', { local: '2001:db8::9', temporary: true }, 'fd00::1', '2001:db8::1');
    expect(stableAddress(machine([eno1]), '2001:db8::9')).toBe('2001:db8::1');
    expect(stableAddress(machine([eno1]), 'fd00::1')).toBe('fd00::1');
  });
});

it('a host is named after its machine', () => {
  expect(defaultHostName('--host', 'PVE_1.example.com')).toBe('pve-1');
  for (const name of ['localhost.localdomain', '(none)', '', '10.0.0.1']) {
    expect(() => defaultHostName('--host', name)).toThrow('cannot name a host');
  }
});

describe('cluster init with --dir', () => {
  const init = (...args: string[]) =>
    run('cluster', 'init', '--dir', join(folder, 'h1'), '--host', 'a', ...args);

  it('adds the default ports, prints its choices and starts nothing', async () => {
    const { out } = await init('--storage-address', '127.0.9.11', '--ha-address', '127.0.9.11');
    expect(out).toMatch(/Storage address +127.0.9.11:7440\nHA address +127.0.9.11:7441\n/);
    expect(out).toContain('Start the daemon: holdfast host run');
    expect(readFileSync(join(folder, 'h1/config.yaml'), 'utf8')).toContain('127.0.9.11:7441');
  });

  it.each([
    ['--storage-address', '127.0.9.300:7440', 'four numbers from 0 to 255'],
    ['--address', '127.0.9.1:80', 'use --storage-address and --ha-address'],
  ])('refuses %s %s', async (flag, value, cause) => {
    expect(await init(flag, value)).toMatchObject({
      status: 2,
      err: expect.stringContaining(cause),
    });
    expect(readdirSync(folder)).toEqual([]);
  });

  it('makes a host that commands find without a context', async () => {
    const usual = join(folder, 'api.sock');
    expect(await localContext(usual, folder)).toMatchObject({
      sockets: [usual],
      hint: expect.stringContaining('not a host'),
    });
    await init('--address', '127.0.9.11');
    for (const dir of [folder, join(folder, 'h1')]) {
      expect(await localContext(usual, dir)).toEqual({
        sockets: [join(folder, 'h1/data/run/api.sock')],
        hint: expect.stringContaining(`host run --config ${join(folder, 'h1/config.yaml')}`),
      });
    }
    mkdirSync(join(folder, 'h2'));
    writeFileSync(join(folder, 'h2/config.yaml'), '');
    expect((await localContext(usual, folder)).sockets).toEqual([usual]);
  });
});

it('the packaged unit gets the paths of another installation', () => {
  const packaged = readFileSync(
    new URL('../../../../packaging/debian/holdfast.service', import.meta.url),
    'utf8',
  );
  const unit = unitFor(packaged, '/opt/100% mine/bin/holdfast', '/opt/node/bin/node');
  expect(unit).toContain(
    '\nExecStart="/opt/100%% mine/bin/holdfast" host run --config /var/lib/holdfast/config.yaml\n',
  );
  expect(unit).toContain('[Service]\nEnvironment=PATH=/opt/node/bin:');
  expect(unit).toContain('\nKillMode=process\n');
  expect(unit).not.toContain('/usr/bin/holdfast');
});

it('a new host that is its own master has not joined the others', () => {
  const hosts = (storage: string) =>
    [
      { name: 'h1', state: 'unknown', storage },
      { name: 'h2', state: 'master', storage: 'reachable' },
    ] as never;
  expect(hasItsPlace('h2', hosts('unreachable'))).toBe(false);
  expect(hasItsPlace('h2', hosts('reachable'))).toBe(true);
});
