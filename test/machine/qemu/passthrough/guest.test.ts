// Guests with devices of the host, as far as that goes without one: QEMU gets an emulated device in place of each passed one,
// and the guard a plain file as its configuration space. `make test-kvm` has the rest.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { GuestLaunch } from '../../../../src/ports/guests.ts';
import { commandLine } from '../../../../src/qemu/command-line.ts';
import {
  passedHardware,
  passthroughGuardOptions,
  passthroughJailOptions,
} from '../../../../src/qemu/passthrough/guest-arguments.ts';
import { SystemTree } from '../../../../src/qemu/passthrough/system-tree.ts';
import { runFiles } from '../../../../src/qemu/run-files.ts';
import { clock, events, farMs, launchOf } from '../../../support/guests.ts';
import { askQemu, qemuDriver } from '../hardware-support.ts';
import { processesWith, stateOf, tempFolder, until } from '../support.ts';
import { FakeSystem, pciMember, usbMember } from './fake-system.ts';

const card = '0000:01:00.0';
const [busMasterOn, busMasterOff] = ['\0\0\0\0\x06\0', '\0\0\0\0\x02\0'];

const qemuPath = join(tempFolder(), 'qemu');
const standIn = `#!/bin/bash
shopt -s extglob
exec qemu-system-x86_64 "\${@/#vfio-pci,id=+([^,]),sysfsdev=+([^,])/pci-testdev}"
`;
writeFileSync(qemuPath, standIn, { mode: 0o755 });

async function hostWith(kind: 'nvme' | 'vga', other = {}) {
  const system = new FakeSystem();
  const path = system.pci(card, { kind, files: { config: busMasterOn } });
  system.usb('1-1');
  const runDir = tempFolder();
  async function daemon() {
    const options = { runDir, qemuPath, systemRoot: system.root, jail: { isEnabled: false } };
    const driver = await qemuDriver({ ...options, ...other });
    driver.passthrough?.setMembers([pciMember(card), usbMember('1-1')]);
    return driver;
  }
  const launch = (more: Partial<GuestLaunch> = {}) =>
    launchOf(null, { boot: 'disk', settings: { pci: ['cards'] }, ...more });
  const guardPid = () => processesWith(`${runDir}/${launch().vm}/guard.sock`)[0] as number;
  return { system, daemon, launch, runDir, guardPid, config: () => system.read(`${path}/config`) };
}

const fenced = { type: 'exited', clean: false, isFenced: true };

describe('a guest whose device reaches the outside', () => {
  test('is killed at its deadline without a daemon, and the next daemon learns why', async () => {
    const { daemon, launch, config } = await hostWith('nvme');
    const guest = await (await daemon()).start(launch());
    expect(config()).toBe(busMasterOn);
    await guest.resume(clock.now() + 1500);
    await guest.detach();
    await until(() => config() === busMasterOff);
    const [adopted] = await (await daemon()).recover();
    const seen = events(adopted);
    expect(await until(() => seen[0])).toMatchObject(fenced);
    await expect(adopted.resume(clock.now() + farMs)).rejects.toThrow('has exited');
  });

  test('keeps its device under a later daemon, cannot migrate, and is killed by a pause', async () => {
    const { daemon, launch, config } = await hostWith('nvme');
    await (await (await daemon()).start(launch())).detach();
    const driver = await daemon();
    const [guest] = await driver.recover();
    const other = launch({ vm: 'other' as never });
    expect(guest).toMatchObject({ endsAtDeadline: true, passedDevices: [{ address: card }] });
    await expect(driver.start(other)).rejects.toMatchObject({ code: 'no-capacity' });
    expect(driver.capabilities().poolDevices).toEqual({ cards: 1, dongles: 1 });
    await expect(guest.machineState?.()).rejects.toThrow('neither migrated nor saved');

    const seen = events(guest);
    await guest.pause();
    expect([guest.state, config()]).toEqual(['exited', busMasterOff]);
    expect(await until(() => seen[0])).toMatchObject(fenced);
    expect((await driver.start(other)).passedDevices).toMatchObject([{ address: card }]);
  });

  test.each(['SIGKILL', 'SIGSTOP'])('loses its device when its guard gets %s', async (signal) => {
    const { daemon, launch, config, guardPid } = await hostWith('nvme');
    const guest = await (await daemon()).start(launch());
    const seen = events(guest);
    const guard = guardPid();
    process.kill(guard, signal);
    await until(() => [null, 'T'].includes(stateOf(guard)));
    await guest.pause().catch(() => undefined);
    expect(await until(() => seen[0])).toMatchObject({ type: 'exited', clean: false });
    expect(config()).toBe(busMasterOff);
  });

  test('gets the renewals of its lease while it starts, and no guard if that has lapsed', async () => {
    const { daemon, launch } = await hostWith('nvme');
    const driver = await daemon();
    await expect(driver.start(launch({ leaseDeadline: () => null }))).rejects.toMatchObject({
      code: 'inaccessible',
    });
    const guest = await driver.start(launch({ leaseDeadline: () => clock.now() + 2 * farMs }));
    expect(guest.foundDeadlineMs).toBeGreaterThan(clock.now() + farMs);
  });
});

test('a guest with a GPU is paused, and finds it on the same bus whatever else it has', async () => {
  const { daemon, launch, config, runDir } = await hostWith('vga');
  const nics = [{ name: 'nic0', mac: '52:54:00:00:00:01', model: 'virtio', network: 'user' }];
  const wanted = launch({ settings: { pci: ['none:optional', 'cards'] }, nics: nics as never });
  const guest = await (await daemon()).start(wanted);
  const buses = await until(async () => {
    const [{ devices }] = await askQemu(runFiles(runDir, guest.vm), 'query-pci');
    const found = ['slot-nic0', 'slot-pci0', 'slot-pci1'].map(
      (id) => devices.find(({ qdev_id }) => qdev_id === id).pci_bridge.bus.secondary,
    );
    // The firmware has not numbered them yet.
    return found.every((bus) => bus > 0 && bus < 255) && found;
  });
  expect(buses).toEqual([32, 40, 41]);
  await guest.pause();
  expect([guest.endsAtDeadline, guest.state, config()]).toEqual([false, 'paused', busMasterOn]);
});

test('QEMU has loaded the module for USB devices before an update can replace it', async () => {
  const { daemon, launch, runDir } = await hostWith('nvme');
  await (await daemon()).start(launch({ settings: {} }));
  const maps = () =>
    processesWith(`${runDir}/${launch().vm}/`).map((pid) => readFileSync(`/proc/${pid}/maps`));
  expect(await until(() => maps().join().includes('hw-usb-host.so'))).toBe(true);
});

test('a jailed QEMU gets as far as opening a USB device, and a refusal sets it aside', async () => {
  const { daemon, launch } = await hostWith('vga', { qemuPath: undefined, jail: {} });
  const driver = await daemon();
  await expect(driver.start(launch({ settings: {}, usb: ['dongles'] }))).rejects.toMatchObject({
    code: 'path-unusable',
    message: expect.stringContaining('failed to open host usb device'),
  });
  expect(await driver.passthrough?.list()).toMatchObject([
    {},
    { usedBy: null, obstacle: { kind: 'unknown' } },
  ]);
});

describe('a start in which QEMU refuses a card', () => {
  const spare = '0000:02:00.0';
  async function refusingHost(cards: readonly string[]) {
    const [refusing, pidFile] = [join(tempFolder(), 'qemu'), join(tempFolder(), 'pids')];
    const refuse = `echo $$ >>${pidFile} && echo 'qemu: vfio ${card}: no group' >&2 && exit 1`;
    const script = standIn.replace('shopt', () => `[[ $* = *${card}* ]] && ${refuse}\nshopt`);
    writeFileSync(refusing, script, { mode: 0o755 });
    const { daemon, launch, system, runDir } = await hostWith('vga', { qemuPath: refusing });
    system.pci(spare, { kind: 'vga' });
    const driver = await daemon();
    driver.passthrough?.setMembers(cards.map((address) => pciMember(address)));
    writeFileSync(pidFile, '');
    const refused = () => readFileSync(pidFile, 'utf8').split('\n').slice(0, -1).map(Number);
    return { driver, launch, refused, runDir };
  }

  test.each([
    ['cards:optional', [card], null],
    ['cards', [card, spare], spare],
  ])('goes on for %s of %j with %s', async (request, cards, address) => {
    const { driver, launch, refused } = await refusingHost(cards);
    const guest = await driver.start(launch({ settings: { pci: [request] } }));
    expect(guest).toMatchObject({ state: 'running', passedDevices: [{ address }] });
    expect(refused().map(stateOf)).toEqual([null]);
  });

  test("fails with QEMU's reason if a required card has no substitute", async () => {
    const { driver, launch } = await refusingHost([card]);
    await expect(driver.start(launch())).rejects.toMatchObject({
      code: 'path-unusable',
      message: expect.stringContaining('no group'),
    });
  });

  test('launches nothing more once the lease has lapsed', async () => {
    const { driver, launch, refused, runDir } = await refusingHost([card, spare]);
    const leaseDeadline = () => (refused().length === 0 ? clock.now() + farMs : null);
    await expect(driver.start(launch({ leaseDeadline }))).rejects.toMatchObject({
      code: 'inaccessible',
    });
    expect(processesWith(runDir)).toEqual([]);
  });
});

test('a card with large BARs gets its functions, a window in OVMF, its group, and locked memory', async () => {
  const system = new FakeSystem();
  const resource = '0x4000000000 0x4fffffffff 0x14220c\n0xe000 0xe07f 0x40101\n0x0 0x0 0x0\n';
  const paths = [
    system.pci(card, {
      kind: 'vga',
      files: { resource, 'iommu/intel-iommu/cap': 'd2008c40660462\n' },
    }),
    system.pci('0000:01:00.1', { kind: 'audio' }),
  ];
  const claim = { ...pciMember(card), paths, groups: [7], reachesOutside: false };
  const assignment = { bus: 'pci', pool: 'cards', isOptional: false, port: 0, claim } as const;
  const passed = await passedHardware(new SystemTree(system.root), [assignment]);
  const launch = {
    ...launchOf(null, {
      uefi: 'uefi',
      disks: [{ name: 'efivars', socket: '/s' }],
      settings: { maxMemoryBytes: 2 ** 33 },
    }),
    passed: { ...passed, tree: new SystemTree() },
  };
  const argv = commandLine(launch, runFiles('/run', launch.vm), 'kvm', null);
  expect(argv.filter((it) => /pci0|Mmio|phys-bits/.test(it))).toEqual([
    'pcie-root-port,id=slot-pci0,addr=1b.0,multifunction=on,chassis=1,slot=216,hotplug=off',
    `vfio-pci,id=pci0-0,sysfsdev=/sys/bus/pci/devices/${card},bus=slot-pci0,addr=00.0,multifunction=on`,
    'vfio-pci,id=pci0-1,sysfsdev=/sys/bus/pci/devices/0000:01:00.1,bus=slot-pci0,addr=00.1',
    'name=opt/ovmf/X-PciMmio64Mb,string=131072',
    'x86_64-cpu.host-phys-bits=on',
    'x86_64-cpu.host-phys-bits-limit=39',
  ]);
  expect(passthroughGuardOptions(launch)).toEqual(['--lock-memory', String(9 * 2 ** 30)]);
  expect(passthroughJailOptions(launch).join(' ')).toBe(
    `--device /dev/vfio/vfio --device /dev/vfio/7 --share /sys/bus/pci/devices/${card} --share /sys/bus/pci/devices/0000:01:00.1`,
  );
});
