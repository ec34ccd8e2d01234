// Network cards with real QEMU. As root, this file's process moves into a network namespace of its own.

import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import koffi from 'koffi';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { newHardware } from '../../../src/model/vm/hardware.ts';
import { createQemuDriver } from '../../../src/qemu/driver.ts';
import { readBridging } from '../../../src/qemu/network/host-firewall/host-firewall.ts';
import { firstOf } from '../../support/effort.ts';
import { patience } from '../../support/guest-conformance.ts';
import { migrate, twoHosts } from '../../support/guest-migration.ts';
import {
  bootImages,
  clock,
  expectNothingLeft,
  farMs,
  guardPid,
  launchOf,
  log,
} from '../../support/guests.ts';
import { qemuHost } from './hardware-support.ts';
import { compileGuard, until } from './support.ts';

const isRoot = process.getuid() === 0;
const mac = '52:54:00:12:34:56';
/** There is nothing to boot, so the guest itself never sends a frame. */
const withNic = (nic) =>
  launchOf(null, { boot: 'disk', nics: [{ name: 'nic0', mac, model: 'virtio', ...nic }] });

const ip = (line) => execFileSync('ip', line.split(' '), { encoding: 'utf8' });
const taps = () =>
  JSON.parse(ip('-json -details link show')).filter(({ ifname }) => ifname.startsWith('hf'));
const learned = () => execFileSync('bridge', ['fdb', 'show'], { encoding: 'utf8' }).includes(mac);
const forget = () => ip('link set br0 type bridge fdb_flush');

function addBridge(options = '') {
  ip(`link add br0 up ${options}type bridge`);
  onTestFinished(() => void ip('link del br0'));
}

beforeAll(() => {
  if (!isRoot) return;
  const newNetworkNamespace = 0x40000000;
  expect(koffi.load('libc.so.6').func('int unshare(int flags)')(newNetworkNamespace)).toBe(0);
  ip('link set lo up');
});

describe.runIf(isRoot)('the frames that a guest sends', { timeout: patience }, () => {
  test.each([{ bridge: 'br0' }, { user: true, restrict: true }])('are counted: %j', async (nic) => {
    addBridge();
    const { driver } = await qemuHost();
    // It asks for an address.
    const guest = await driver.start({ ...withNic(nic), boot: 'counter' });
    // QEMU announces the guest five times at most.
    const announcements = 'bridge' in nic ? 5 : 0;
    await expect
      .poll(() => guest.sentFrames(), { timeout: patience })
      .toBeGreaterThan(announcements);
  });

  test('stand still while QEMU does not answer, so that it counts as hung', async () => {
    const { driver } = await qemuHost();
    const guest = await driver.start(withNic({ user: true, restrict: true }));
    process.kill(guest.pid, 'SIGSTOP');
    expect(await guest.sentFrames()).toBe(0);
  });

  test('are unknown for an emulated card with user networking', async () => {
    const { driver } = await qemuHost();
    const guest = await driver.start(withNic({ user: true, restrict: true, model: 'e1000e' }));
    expect(await guest.sentFrames()).toBeNull();
  });
});

describe.runIf(isRoot)('a bridged card', { timeout: patience }, () => {
  test.each(['virtio', 'e1000e'])('(%s) is announced at its start and resume', async (model) => {
    addBridge('mtu 9000 ');
    const { driver } = await qemuHost();
    const guest = await driver.start(withNic({ bridge: 'br0', model }));
    expect(taps()).toMatchObject([
      { master: 'br0', mtu: 9000, address: expect.stringMatching(/^fe:/) },
    ]);
    await until(learned);
    await guest.pause();
    forget();
    expect(learned()).toBe(false);
    await guest.resume(clock.now() + farMs);
    await until(learned);
    await guest.kill();
    expect(taps()).toEqual([]);
  });

  test.each(firstOf(1, [true, false]))(
    'keeps its queues through hot-plug and migration (jail: %s)',
    async (isEnabled) => {
      addBridge();
      const guardPath = compileGuard();
      const [one, two] = await twoHosts((options) =>
        createQemuDriver({
          clock,
          log,
          bootImages,
          guardPath,
          accelerator: 'tcg',
          ...options,
          jail: { isEnabled },
        }),
      );
      const queues = () =>
        taps().map(({ linkinfo: { info_data: tap } }) =>
          tap.multi_queue ? tap.numqueues + tap.numdisabled : 1,
        );
      const hardware = newHardware('pc-q35-7.2', 'qemu64', { disks: [], nics: ['nic0'] });
      const launch = {
        ...withNic({ bridge: 'br0' }),
        cpus: 3,
        hardware: { ...hardware, spareNicPorts: 2, nicQueueLimit: 2 },
      };
      const guest = await one.driver.start(launch);
      const card = { model: 'virtio', bridge: 'br0' };
      await guest.devices.addNic({ ...card, name: 'nic1', mac: '52:54:00:00:00:01', queues: 16 });
      await guest.devices.addNic({ ...card, name: 'nic2', mac: '52:54:00:00:00:02', queues: 1 });
      expect(queues()).toEqual([2, 16, 1]);
      await migrate(guest, one, two, { ...launch, cpus: 1 });
      await until(() => taps().length === 3);
      expect(queues()).toEqual([2, 16, 1]);
    },
  );

  test('has its rules from its start and its hot-plug, and takes them along in a migration', async () => {
    addBridge();
    const options = { clock, log, bootImages, guardPath: compileGuard(), accelerator: 'tcg' };
    const [one, two] = await twoHosts((own) => createQemuDriver({ ...options, ...own }));
    const ruleset = () => execFileSync('nft', ['list', 'ruleset'], { encoding: 'utf8' });
    const filtered = () =>
      taps().map(({ ifname, linkinfo }) => [
        ruleset().includes(`chain ${ifname}_filter`),
        linkinfo.info_slave_data.group_fwd_mask === '0xfffd',
      ]);
    const [on, off] = [
      [true, true],
      [false, false],
    ];
    const hardware = newHardware('pc-q35-7.2', 'qemu64', { disks: [], nics: ['nic0'] });
    const launch = {
      ...withNic({ bridge: 'br0' }),
      hardware: { ...hardware, spareNicPorts: 2 },
    };
    const guest = await one.driver.start({ ...launch, portRules: { nic0: { filter: 'ip' } } });
    expect(one.driver.capabilities().hasPacketFilter).toBe(true);
    expect(filtered()).toEqual([on]);
    await until(learned);
    await guest.devices.setPortRules({ nic0: null, nic1: { filter: 'mac' } });
    await guest.devices.addNic({
      model: 'virtio',
      bridge: 'br0',
      name: 'nic1',
      mac: '52:54:00:00:00:01',
    });
    expect(filtered()).toEqual([off, on]);
    await guest.devices.setPortRules({ nic0: { filter: 'mac' } });
    expect(filtered()).toEqual([on, on]);
    const moved = await migrate(guest, one, two, launch);
    await until(() => taps().length === 2);
    expect(filtered()).toEqual([on, on]);
    await moved.guest.kill();
    await until(() => ruleset() === '');
  });

  test('has its own tap under each daemon, and leaves none after a crash', async () => {
    addBridge();
    const hosts = [await qemuHost(), await qemuHost()];
    for (const { driver } of hosts) await (await driver.start(withNic({ bridge: 'br0' }))).detach();
    expect(taps()).toHaveLength(2);
    for (const { runDir } of hosts) process.kill(guardPid(runDir), 'SIGKILL');
    await until(() => taps().length === 0);
  });

  test.each(['down nomaster', 'down'])('is attached by the next daemon (%s)', async (state) => {
    addBridge();
    const { driver, runDir } = await qemuHost();
    await (await driver.start(withNic({ bridge: 'br0' }))).detach();
    ip(`link set ${taps()[0].ifname} ${state}`);
    forget();
    await (await qemuHost(runDir)).driver.recover();
    await until(learned);
    expect(taps()).toMatchObject([{ master: 'br0', flags: expect.arrayContaining(['UP']) }]);
  });

  test('returns to a bridge that is made again, also if it was hot-plugged or adopted', async () => {
    addBridge('mtu 9000 ');
    const { driver: first, runDir } = await qemuHost();
    const hardware = newHardware('pc-q35-7.2', 'qemu64', { disks: [], nics: ['nic0'] });
    const guest = await first.start({
      ...withNic({ bridge: 'br0', mtu: 9000, mac: '52:54:00:00:00:01' }),
      hardware: { ...hardware, spareNicPorts: 1 },
    });
    await guest.devices.addNic({ name: 'nic1', model: 'virtio', bridge: 'br0', mac });
    await guest.detach();
    const { driver } = await qemuHost(runDir);
    await driver.recover();
    const faults = () => driver.capabilities().networkFaults;
    ip('link del br0');
    await until(() => faults() !== undefined);
    expect(faults()).toEqual([{ bridge: 'br0', cause: 'down' }]);
    // The first card does not fit yet, which must not hold up the second.
    ip('link add br0 up mtu 1500 type bridge');
    await until(learned);
    ip('link set br0 mtu 9000');
    await until(() => taps().every(({ master, flags }) => master && flags.includes('UP')));
    expect(taps()).toMatchObject([{ mtu: 9000 }, { mtu: 9000 }]);
    await until(() => faults() === undefined);
  });

  test('stays on the bridge where an operator has put it, while another card is repaired', async () => {
    addBridge();
    const launch = withNic({ bridge: 'br0' });
    const nics = [...launch.nics, { ...launch.nics[0], name: 'nic1', mac: '52:54:00:00:00:01' }];
    await (await qemuHost()).driver.start({ ...launch, nics });
    await until(learned);
    await until(() => taps().every(({ master, flags }) => master && flags.includes('UP')));
    const [moved, lost] = taps().map(({ ifname }) => ifname);
    ip('link add quarantine up type bridge');
    onTestFinished(() => void ip('link del quarantine'));
    ip(`link set ${moved} master quarantine`);
    ip(`link set ${lost} nomaster`);
    await until(() => taps()[1].master === 'br0' && taps()[1].flags.includes('UP'));
    expect(taps()[0].master).toBe('quarantine');
  });

  test('has a fault while the uplink has no carrier, and once it is gone', async () => {
    addBridge();
    ip('link add name cable up master br0 type veth peer name switch');
    const { driver } = await qemuHost();
    const cause = () => driver.capabilities().networkFaults?.[0].cause;
    await until(() => cause() === 'no-uplink');
    ip('link set switch up');
    await until(() => cause() === undefined);
    ip('link del cable');
    await until(() => cause() !== undefined);
    expect(driver.capabilities().networkFaults).toEqual([{ bridge: 'br0', cause: 'no-uplink' }]);
  });

  test("has a fault while the uplink is too small for a guest, or the host's firewall drops its traffic", async () => {
    addBridge();
    ip('link add name cable up mtu 9000 master br0 type veth peer name switch');
    onTestFinished(() => void ip('link del cable'));
    ip('link set switch up');
    const { driver } = await qemuHost();
    const untilFaults = (...faults) =>
      expect
        .poll(() => driver.capabilities().networkFaults ?? [], { timeout: 60_000 })
        .toEqual(faults);
    await driver.start(withNic({ bridge: 'br0', mtu: 9000 }));
    await until(learned);
    ip('link set cable mtu 1500');
    await untilFaults({ bridge: 'br0', cause: 'mtu', mtu: 1501 });
    ip('link set cable mtu 9000');
    await untilFaults();
    if (readBridging() === null) return;
    const nft = (command) => execFileSync('nft', [command]);
    nft('table ip6 host { chain forward { type filter hook forward priority 0; policy drop; }; }');
    onTestFinished(() => void nft('delete table ip6 host'));
    await untilFaults({ bridge: 'br0', cause: 'firewall', ipVersion: 6 });
    nft('add rule ip6 host forward ip6 saddr 2001:db8::/64 accept');
    await untilFaults();
  });

  test.each([
    [{ bridge: 'br1' }, 'there is no bridge br1'],
    [{ bridge: 'lo' }, 'there is no bridge lo'],
    [{ bridge: 'br0', vlan: 7 }, 'VLAN 7 needs VLAN filtering on bridge br0'],
    [{ bridge: 'br0', mtu: 9000 }, 'its MTU is 9000, but that of bridge br0 is only 1500'],
  ])('%j is refused', async (nic, why) => {
    addBridge();
    const { driver, runDir } = await qemuHost();
    await expect(driver.start(withNic(nic))).rejects.toMatchObject({
      code: 'path-unusable',
      message: expect.stringContaining(`VM vm-1: nic0 cannot be used on host-1: ${why}`),
    });
    expect(taps()).toEqual([]);
    await expectNothingLeft(runDir);
  });

  test('can use the bridges that the host offers, as they come and go', async () => {
    const { driver } = await qemuHost();
    await until(() => driver.capabilities().bridges.length === 0);
    expect(driver.capabilities()).toBe(driver.capabilities());
    ip('link add br7 type bridge');
    await until(() => driver.capabilities().bridges.length > 0);
    expect(driver.capabilities()).toMatchObject({ bridges: ['br7'], vlanBridges: [] });
    ip('link del br7');
    await until(() => driver.capabilities().bridges.length === 0);
  });
});

describe('a user-mode card', { timeout: patience }, () => {
  const hostAddress = '127.0.0.1';
  const forwarding = (protocol, hostPort) =>
    withNic({
      user: true,
      restrict: true,
      forwards: [{ protocol, hostAddress, hostPort, guestPort: 22 }],
    });

  test.runIf(isRoot)('forwards a port that only root may listen on', async () => {
    await (await qemuHost()).driver.start(forwarding('tcp', 22));
    const client = connect(22, hostAddress);
    await expect(once(client, 'connect')).resolves.toEqual([]);
    client.destroy();
  });

  test.each(['tcp', 'udp'])('needs its %s port, and holds it', async (protocol) => {
    const other =
      protocol === 'tcp'
        ? createServer().listen(0, hostAddress)
        : createSocket({ type: 'udp4', reuseAddr: true }).bind(0, hostAddress);
    await once(other, 'listening');
    const { port } = other.address();
    const inUse = {
      code: 'path-unusable',
      message: expect.stringContaining(
        `${protocol.toUpperCase()} port 127.0.0.1:${port} is in use`,
      ),
    };
    const { driver, runDir } = await qemuHost();
    try {
      await expect(driver.start(forwarding(protocol, port))).rejects.toMatchObject(inUse);
    } finally {
      await once(other.close(), 'close');
    }
    await expectNothingLeft(runDir);
    await driver.start(forwarding(protocol, port));
    const second = (await qemuHost()).driver.start(forwarding(protocol, port));
    await expect(second).rejects.toMatchObject(inUse);
  });
});
