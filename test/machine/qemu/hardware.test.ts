// The hardware that a guest finds: PCI addresses, CPU models, and disks that are absent at its start.

import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { legacyHardware, newHardware, withNics } from '../../../src/model/vm/hardware.ts';
import { cpuOffer } from '../../../src/qemu/devices/cpu.ts';
import { firstOf, inLongRun } from '../../support/effort.ts';
import { patience } from '../../support/guest-conformance.ts';
import { disk, events, launchOf, lines, typed, untilItCounts } from '../../support/guests.ts';
import { bootCode, qemuHost } from './hardware-support.ts';
import { tempFolder, until } from './support.ts';

const names = ['disk0', 'disk1', 'disk2'];
const nic = { name: 'nic0', mac: '52:54:00:00:00:01', model: 'virtio', user: true, restrict: true };
const pinned = (disks, nics = [], cpuModel = 'qemu64') =>
  newHardware('pc-q35-7.2', cpuModel, { disks, nics });

function fileDisk(name) {
  const path = join(tempFolder(), name);
  writeFileSync(path, '');
  truncateSync(path, 2 ** 22);
  return { name, path, format: 'raw' };
}

/** `BUS:SLOT.FUNCTION` by device id, or by PCI device number for those without one. */
function addresses(devices = []) {
  return Object.assign(
    {},
    ...devices.map((one) => ({
      [one.qdev_id || one.id.device.toString(16)]: `${one.bus}:${one.slot}.${one.function}`,
      ...addresses(one.pci_bridge?.devices),
    })),
  );
}

/** The addresses once the firmware has numbered the buses up to the given device. */
async function layoutOf(launch, last) {
  const { driver, ask } = await qemuHost();
  const guest = await driver.start(launchOf(null, launch));
  const layout = await until(async () => {
    const found = addresses((await ask('query-pci'))[0].devices);
    // The firmware first gives every bridge the bus number 255.
    return last in found && !found[last].startsWith('255:') && found;
  });
  await guest.kill();
  return layout;
}

describe('PCI addresses', { timeout: patience }, () => {
  test.each([
    ['no recorded hardware', undefined],
    ['legacy hardware', legacyHardware('pc-q35-7.2', names)],
  ])('with %s are those of the first release, even if a disk is absent', async (_, hardware) => {
    const disks = [fileDisk('disk0'), fileDisk('disk2')];
    const launch = { hardware, disks, absentDisks: ['disk1'], diskOrder: names };
    const [virtioSerial, rng, pvpanic] = ['1003', '1005', '11'];
    expect(await layoutOf(launch, 'virtio-disk2')).toMatchObject({
      [virtioSerial]: '0:1.0',
      [rng]: '0:2.0',
      [pvpanic]: '0:3.0',
      'virtio-disk0': '0:4.0',
      'virtio-disk1': '0:5.0',
      'virtio-disk2': '0:6.0',
    });
  });

  test('of a network card do not depend on the disks', async () => {
    const legacy = withNics(legacyHardware('pc-q35-7.2', ['disk0']), ['nic0']);
    for (const launch of [
      { hardware: pinned(names, ['nic0']), disks: names.map(fileDisk) },
      { hardware: legacy, disks: [fileDisk('disk0')] },
      { hardware: legacy, absentDisks: ['disk0'] },
    ]) {
      const layout = await layoutOf({ ...launch, nics: [nic] }, 'card-nic0');
      expect(layout['card-nic0']).toBe('32:0.0');
    }
  });

  test('of a network card stay when earlier cards are removed', async () => {
    const nics = [{ ...nic, name: 'nic2' }];
    const layout = await layoutOf(
      { hardware: pinned([], ['nic0', 'nic1', 'nic2']), nics },
      'card-nic2',
    );
    expect(layout['card-nic2']).toBe('34:0.0');
  });

  test.each([
    [
      ['ens224', 'ens32'],
      ['2:0.0', '1:0.0'],
    ],
    [
      ['enp13s0', 'eno1'],
      ['13:0.0', '33:0.0'],
    ],
    [
      ['enp6s18', 'enp7s1'],
      ['6:18.0', '7:1.0'],
    ],
  ])(
    'of cards named %j leave room for all disks, and move no other card',
    async (guestNames, places) => {
      const launch = largest();
      const nics = launch.nics.map((one, index) => ({ ...one, guestName: guestNames[index] }));
      const layout = await layoutOf({ ...launch, nics }, 'card-nic7');
      expect([0, 1, 2].map((index) => layout[`card-nic${index}`])).toEqual([...places, '34:0.0']);
    },
  );

  function largest() {
    const disks = Array.from({ length: 16 }, (_, index) => fileDisk(`disk${index}`));
    const nics = Array.from({ length: 8 }, (_, index) => ({
      ...nic,
      name: `nic${index}`,
      mac: `52:54:00:00:00:0${index}`,
      model: 'e1000e',
    }));
    const hardware = pinned(...[disks, nics].map((list) => list.map(({ name }) => name)));
    return { hardware, disks, nics, cloudInit: {}, memoryBytes: 2 ** 28 };
  }

  test('suffice for the largest VM', async () => {
    const { driver, ask, files } = await qemuHost();
    const launch = largest();
    // The firmware has set up every device by the time that it runs this.
    writeFileSync(launch.disks[0].path, bootCode('!'));
    await driver.start(launchOf(null, { ...launch, boot: 'disk' }));
    await until(() => readFileSync(files.serialLog, 'utf8').includes('!'));
    const layout = addresses((await ask('query-pci'))[0].devices);
    const ids = [
      ...launch.disks.map(({ name }) => `virtio-${name}`),
      ...launch.nics.map(({ name }) => `card-${name}`),
    ];
    expect(new Set(ids.flatMap((id) => layout[id] ?? [])).size).toBe(24);
  });

  inLongRun('test/machine/qemu/hardware.test.ts', () => {
    test('of the largest VM let Linux boot', async () => {
      const { driver } = await qemuHost();
      const launch = largest();
      const guest = await driver.start(launchOf(null, launch));
      await untilItCounts(events(guest));
      expect(readFileSync(launch.disks[0].path).some((byte) => byte !== 0)).toBe(true);
    });
  });
});

describe('an absent disk', { timeout: patience }, () => {
  test.each(
    firstOf(1, [
      ['pinned hardware', pinned(['disk0', 'disk1'])],
      ['no recorded hardware', undefined],
    ]),
  )('keeps its name and works once it arrives, with %s', async (_, hardware) => {
    const { driver, runDir } = await qemuHost();
    const second = fileDisk('disk1');
    const launch = { disks: [second], absentDisks: ['disk0'], diskOrder: ['disk0', 'disk1'] };
    const first = await driver.start(launchOf(null, { ...launch, hardware }));
    // The guest counts on /dev/vda, and waits while that has size zero.
    const before = events(first);
    await until(() => lines(before).some((line) => line.startsWith('error open /dev/vda')));
    await first.detach();

    const [guest] = await (await qemuHost(runDir)).driver.recover();
    const seen = events(guest);
    await until(() => guest.pathActivity());
    const late = { name: 'disk0', socket: (await disk(tempFolder())).socket };
    await guest.attachDisk(late);
    await untilItCounts(seen);
    await guest.attachDisk(late);
    await untilItCounts(seen);
    expect(guest.disks).toEqual(['disk1', 'disk0']);
    expect(readFileSync(second.path).every((byte) => byte === 0)).toBe(true);
  });

  test('that is the last is hot-plugged, with the block size of the others', async () => {
    const { driver, ask } = await qemuHost();
    const launch = { hardware: pinned(['disk0', 'disk1']), absentDisks: ['disk1'] };
    const guest = await driver.start(launchOf((await disk(tempFolder())).socket, launch));
    const seen = events(guest);
    await untilItCounts(seen);
    await guest.attachDisk({ name: 'disk1', socket: (await disk(tempFolder())).socket });
    await until(() => lines(seen).includes('disks disk0 disk1'));
    for (const path of ['virtio-disk0', 'virtio-disk1']) {
      expect(await ask('qom-get', { path, property: 'physical_block_size' })).toBe(4096);
    }
  });
});

describe('the machine', { timeout: patience }, () => {
  test('has each CPU model that the host offers, with the flags of that level', async () => {
    const { driver, ask } = await qemuHost();
    const flags = {};
    for (const model of driver.capabilities().cpuModels) {
      const guest = await driver.start(launchOf(null, { hardware: pinned([], [], model) }));
      const [{ 'qom-path': path }] = await ask('query-cpus-fast');
      flags[model] = [];
      for (const property of ['sse4.2', 'aes', 'avx2']) {
        if (await ask('qom-get', { path, property })) flags[model].push(property);
      }
      await guest.kill();
    }
    expect(flags).toEqual({
      qemu64: [],
      'x86-64-v2': ['sse4.2'],
      'x86-64-v2-AES': ['sse4.2', 'aes'],
      'x86-64-v3': ['sse4.2', 'aes', 'avx2'],
      host: ['sse4.2', 'aes', 'avx2'],
    });
  });

  test('is offered without the CPU models whose flags the host lacks', () => {
    const allButAes = new Proxy({}, { get: (_, flag) => flag !== 'aes' });
    const offer = cpuOffer(allButAes, [], { accelerator: 'tcg', addressBits: 40 });
    expect(offer.cpuModels).toEqual(['qemu64', 'x86-64-v2', 'host']);
  });

  test('has the recorded type, and a host without that type refuses it', async () => {
    const { driver, ask } = await qemuHost();
    const start = (machineType) =>
      driver.start(launchOf(null, { hardware: { ...pinned([]), machineType } }));
    await expect(start('pc-q35-99.0')).rejects.toMatchObject({
      code: 'path-unusable',
      message: expect.stringContaining('needs machine type pc-q35-99.0; host-1 has pc-q35-'),
    });
    await start('pc-q35-7.1');
    const type = await ask('qom-get', { path: '/machine', property: 'type' });
    expect(type).toBe('pc-q35-7.1-machine');
  });

  inLongRun('test/machine/qemu/layers/guest.test.ts', () => {
    test('boots again after a reset', async () => {
      const { driver } = await qemuHost();
      const guest = await driver.start(launchOf((await disk(tempFolder())).socket));
      const seen = events(guest);
      await untilItCounts(seen);
      await guest.reset();
      await until(() => lines(seen).some((line) => /^read [1-9]/.test(line)));
      expect(typed(seen, 'reset')).toBeDefined();
    });
  });
});
