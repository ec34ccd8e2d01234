// The cloud-init seed: its contents, and the image that a guest gets.

import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { parse } from 'yaml';
import { seedFiles } from '../../../src/qemu/devices/seed-files.ts';
import { patience } from '../../support/guest-conformance.ts';
import { expectNothingLeft, launchOf } from '../../support/guests.ts';
import { qemuHost } from './hardware-support.ts';
import { tempFolder } from './support.ts';

const read = (text) => parse(text, { version: '1.1' });
const nics = [0, 1, 2].map((index) => ({
  name: `nic${index}`,
  mac: `52:54:00:12:34:5${index}`,
  model: 'virtio',
  bridge: 'br0',
}));

test('names and keys stay text, and user data is passed on unchanged', () => {
  const sshKeys = ['ssh-ed25519 AAAA a: "b" #c\nruncmd: [x]', 'ssh-rsa BBBB \u0085\u2028é'];
  const userData = '#!/bin/sh\necho hello\n';
  const files = seedFiles({ vm: '1234', name: 'no' }, { sshKeys, userData });
  expect(read(files['meta-data'])).toEqual({
    'instance-id': 'holdfast-1234',
    'local-hostname': 'no',
    'public-keys': sshKeys,
  });
  expect(files['meta-data']).not.toMatch(/[\u0085\u2028]/);
  expect(files['user-data']).toBe(userData);
  const named = seedFiles({ vm: '1234', name: 'db_2.example.com' }, {});
  expect(read(named['meta-data'])['local-hostname']).toBe('db-2.example.com');
});

test('cards are matched by MAC address; without an entry only the first uses DHCP', () => {
  const config = (ip) =>
    read(seedFiles({ vm: '1', name: 'a', nics }, { ip })['network-config']).config;
  expect(config({})).toMatchObject([{ mac_address: nics[0].mac, subnets: [{ type: 'dhcp4' }] }]);
  const v4 = { address: '192.0.2.50/24', gateway: '192.0.2.1' };
  const v6 = { address: '2001:db8::50/64', gateway: '2001:db8::1' };
  expect(config({ nic0: { ...v4, dns: ['192.0.2.2'] }, nic2: v6 })).toMatchObject([
    {
      mac_address: nics[0].mac,
      subnets: [{ type: 'static', ...v4, dns_nameservers: ['192.0.2.2'] }],
    },
    { mac_address: nics[2].mac, subnets: [{ type: 'static6', ...v6 }] },
  ]);
});

test('the image is the same on every host, private, and removed', {
  timeout: patience,
}, async () => {
  const cloudInit = { sshKeys: ['ssh-ed25519 AAAA'], userData: '#cloud-config\n' };
  const launch = () => launchOf(null, { boot: 'disk', cloudInit });
  const [one, other] = [await qemuHost(), await qemuHost()];
  const guest = await one.driver.start(launch());
  // The second host differs in time, time zone and umask.
  await sleep(1100);
  vi.stubEnv('TZ', 'Asia/Tokyo');
  const umask = process.umask(0o077);
  onTestFinished(() => {
    process.umask(umask);
    vi.unstubAllEnvs();
  });
  await other.driver.start(launch());
  const image = readFileSync(one.files.seedImage);
  expect(image.equals(readFileSync(other.files.seedImage))).toBe(true);
  expect(statSync(one.files.seedImage).mode & 0o077).toBe(0);

  const volumeLabel = image.toString('latin1', 0x8028, 0x8048);
  expect(volumeLabel.trim()).toBe('cidata');
  const folder = tempFolder();
  for (const [name, text] of Object.entries(seedFiles(launch(), cloudInit))) {
    const extract = ['-osirrox', 'on', '-indev', one.files.seedImage, '-extract', name];
    execFileSync('xorriso', [...extract, join(folder, name)], { stdio: 'ignore' });
    expect(readFileSync(join(folder, name), 'utf8')).toBe(text);
  }
  await guest.kill();
  expect(existsSync(one.files.seedImage)).toBe(false);
  await expectNothingLeft(one.runDir);
});
