// The built-in guest's network in a bare QEMU: how it gets its address, and what its HTTP service answers. QEMU's user
// network is restricted, and forwards one loopback port.
//
// @coveredBy test/machine/qemu/seed.test.ts
// @coveredBy test/e2e/demo.test.ts

import { execFileSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { seedFiles } from '../../src/qemu/devices/seed-files.ts';
import { LoneGuest } from './support/lone-guest.ts';

const mac = '52:54:00:12:34:56';
const port = 8080;

function workspace() {
  const folder = mkdtempSync(join(tmpdir(), 'hf-guest-net-'));
  const image = join(folder, 'disk.raw');
  const host = `127.${randomInt(1, 255)}.${randomInt(0, 256)}.1`;
  const guests = [];
  onTestFinished(async () => {
    for (const guest of guests) await guest.kill();
    rmSync(folder, { recursive: true });
  });
  writeFileSync(image, '');
  truncateSync(image, 8 * 2 ** 20);
  const disk = ['-blockdev', `driver=file,filename=${image},node-name=disk`];
  const boot = async (options) => {
    guests.push(await LoneGuest.boot({ folder, disk, ...options }));
    return guests.at(-1);
  };
  const card = (guestAddress) => [
    ...['-netdev', `user,id=net,restrict=on,hostfwd=tcp:${host}:${port}-${guestAddress}:80`],
    ...['-device', `virtio-net-pci,netdev=net,mac=${mac},romfile=`],
  ];
  const get = async () => (await fetch(`http://${host}:${port}/`)).json();
  return { folder, image, host, boot, card, get };
}

/** QEMU's arguments for a CD-ROM with the seed that a host would generate. */
function seed(folder, nics, ip) {
  const files = join(folder, 'seed');
  mkdirSync(files);
  for (const [name, text] of Object.entries(seedFiles({ vm: 'id', name: 'web', nics }, { ip }))) {
    writeFileSync(join(files, name), text);
  }
  execFileSync('xorriso', ['-outdev', `${files}.iso`, '-volid', 'cidata', '-map', files, '/'], {
    stdio: 'pipe',
  });
  return [
    ...['-blockdev', `driver=file,filename=${files}.iso,node-name=seed,read-only=on`],
    ...['-device', 'virtio-scsi-pci', '-device', 'scsi-cd,drive=seed'],
  ];
}

test('gets an address by DHCP, and serves only numbers that survive a power cut', async () => {
  const { host, boot, card, get } = workspace();
  const first = await boot({ machine: card('10.0.2.15') });
  expect(await first.console.next(/address|error/)).toBe('holdfast: address 10.0.2.15');
  await first.heartbeat.next(/^wrote 3$/);
  // A client that sends nothing must not block the others.
  const idle = connect(port, host).on('error', () => undefined);
  onTestFinished(() => void idle.destroy());
  await once(idle, 'connect');
  const before = await get();
  expect(before).toMatchObject({ counterAtBoot: 0, intact: true });
  expect(before.counter).toBeGreaterThanOrEqual(2);
  await first.kill();

  const second = await boot({ machine: card('10.0.2.15') });
  await second.console.next(/address/);
  await second.heartbeat.next(/^wrote/, 3);
  const after = await get();
  expect(second.heartbeat.all[0]).toBe(`read ${after.counterAtBoot}`);
  expect(after.counterAtBoot).toBeGreaterThanOrEqual(before.counter);
  expect(after.counter).toBeGreaterThan(after.counterAtBoot);
  expect(after.boot).not.toBe(before.boot);
});

test("takes its own card's static address from the cloud-init seed", async () => {
  const { folder, boot, card, get } = workspace();
  const nics = [
    { name: 'nic0', mac: '52:54:00:00:00:01' },
    { name: 'nic1', mac },
  ];
  const ip = {
    nic0: { address: '10.0.2.66/24' },
    nic1: { address: '10.0.2.77/24', gateway: '10.0.2.2', dns: ['10.0.2.3'] },
  };
  const guest = await boot({ machine: [...card('10.0.2.77'), ...seed(folder, nics, ip)] });
  expect(await guest.console.next(/address|error/)).toBe('holdfast: address 10.0.2.77');
  await guest.heartbeat.next(/^wrote 3$/);
  expect(await get()).toMatchObject({ counterAtBoot: 0, intact: true });
  expect(guest.console.all.filter((line) => line.includes('error'))).toEqual([]);
});

test('waits while its first disk is an empty placeholder, and leaves the next disk alone', async () => {
  const { image, boot } = workspace();
  const guest = await boot({
    disk: ['-blockdev', 'driver=null-co,size=0,node-name=disk'],
    machine: [
      ...['-blockdev', `driver=file,filename=${image},node-name=next`],
      ...['-device', 'virtio-blk-pci,drive=next'],
    ],
  });
  expect(await guest.console.next(/^holdfast: /)).toMatch(/error open \/dev\/vda: No such device/);
  await guest.kill();
  expect(readFileSync(image).every((byte) => byte === 0)).toBe(true);
});
