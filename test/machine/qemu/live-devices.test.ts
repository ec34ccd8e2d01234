// Disk buses, I/O limits, NIC hot-plug and the watchdog with real QEMU, across a daemon's restart and a migration.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { newHardware } from '../../../src/model/vm/hardware.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { patience } from '../../support/guest-conformance.ts';
import { beginMigration, migrate, twoHosts } from '../../support/guest-migration.ts';
import { events, launchOf, typed } from '../../support/guests.ts';
import { askQemu, bootCode, qemuDriver } from './hardware-support.ts';
import { tempFolder, until } from './support.ts';

function bootDisk(name, letter) {
  const path = join(tempFolder(), name);
  writeFileSync(path, bootCode(letter));
  return { name, path, format: 'raw' };
}

const card = (number) => ({
  name: `nic${number}`,
  mac: `52:54:00:12:34:0${number}`,
  model: 'virtio',
  user: true,
  restrict: true,
});

function machine(other) {
  const names = ['disk0', 'disk1', 'disk2'];
  const hardware = newHardware('pc-q35-7.2', 'qemu64', { disks: names, nics: ['nic0'] });
  return launchOf(null, {
    boot: 'disk',
    hardware: { ...hardware, spareNicPorts: 2 },
    nics: [card(0)],
    disks: names.map((name, index) => bootDisk(name, 'VSA'.charAt(index))),
    attachments: { disk1: { bus: 'scsi' }, disk2: { bus: 'sata' } },
    ...other,
  });
}

const filesOn = (host) => runFiles(host.runDir, launchOf(null).vm);
const ask = (host, ...command) => askQemu(filesOn(host), ...command);
const monitor = (host, line) => ask(host, 'human-monitor-command', { 'command-line': line });
const booted = (host) => until(() => readFileSync(filesOn(host).serialLog, 'latin1'));
const iops = async (host) => (await ask(host, 'query-block')).map(({ inserted }) => inserted.iops);
const cardsOf = async (guest) => (await guest.devices.nics()).map(({ name }) => name);

async function restarted(guest, host) {
  await guest.detach();
  const [next] = await host.restart();
  await until(() => next.hasResponded);
  return next;
}

describe('a QEMU guest', { timeout: patience }, () => {
  test('boots from SATA, and takes its limits and hot-plugged cards along', async () => {
    const [one, two] = await twoHosts(qemuDriver);
    const launch = machine({ bootOrder: ['disk2', 'net'], diskLimits: { disk0: { iops: 100 } } });
    let guest = await one.driver.start(launch);
    expect(await booted(one)).toBe('A');
    expect(await iops(one)).toEqual([100, 0, 0]);
    const diskLimits = { disk1: { iops: 200 }, disk2: { iops: 300 } };
    expect(await guest.devices.setDiskLimits(diskLimits)).toBe(true);
    expect(await iops(one)).toEqual([0, 200, 300]);

    await expect(guest.devices.addNic(card(3))).rejects.toThrow('without a free port');
    await guest.devices.addNic(card(1));
    await guest.devices.addNic(card(2));
    // A boot sector releases no card, but a reset does.
    await guest.devices.removeNic('nic1');
    expect(await cardsOf(guest)).toEqual(['nic0', 'nic1', 'nic2']);
    await guest.reset();
    await until(async () => !(await monitor(one, 'info network')).includes('card-nic1'));
    guest = await restarted(guest, one);

    const there = await migrate(guest, one, two, { ...launch, diskLimits });
    expect(await cardsOf(there.guest)).toEqual(['nic0', 'nic2']);
    expect(await monitor(two, 'info network')).toMatch(/user-nic2: .*net=10\.0\.4\.0/);
    expect(await iops(two)).toEqual([0, 200, 300]);
  });

  test('sends one user-mode network, and gets the others back if it stays', async () => {
    const [one, two] = await twoHosts(qemuDriver);
    const launch = machine({ nics: [card(0), card(1)] });
    const guest = await one.driver.start(launch);
    const networks = async () => (await monitor(one, 'info network')).match(/type=user/g).length;
    const { transfer, outgoing } = await beginMigration(guest, one, two, launch);
    await transfer();
    expect(await networks()).toBe(1);
    await outgoing.abort();
    expect(await networks()).toBe(2);
  });

  test('boots from SCSI, and reports a watchdog that expired without a daemon', async () => {
    const [one] = await twoHosts(qemuDriver);
    const guest = await one.driver.start(
      machine({ bootOrder: ['disk1'], settings: { watchdog: true } }),
    );
    expect(await booted(one)).toBe('S');
    await guest.detach();
    // Through PCI configuration space: the fast clock, and then the enable bit.
    const writes = ['w 0xcf8 0x8000d060', 'h 0xcfc 4', 'w 0xcf8 0x8000d068', 'b 0xcfc 2'];
    for (const write of writes) await monitor(one, `o /${write}`);
    const status = async () => (await ask(one, 'query-status')).status;
    await until(async () => (await status()) === 'watchdog');

    const [second] = await one.restart();
    const seen = events(second);
    await until(() => typed(seen, 'watchdog'));
    await until(async () => (await status()) === 'running');
    await until(() => readFileSync(filesOn(one).launch, 'utf8').includes('"watchdogExpired":true'));
    const later = events(await restarted(second, one));
    await until(() => typed(later, 'watchdog'));
  });
});
