// What a real QEMU gives a Windows guest: the CD with its answer file, and a hardware clock in its time zone.

import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { zoneEnvironment } from '../../../src/qemu/devices/machine-settings.ts';
import { patience } from '../../support/guest-conformance.ts';
import { launchOf } from '../../support/guests.ts';
import { qemuHost } from './hardware-support.ts';

test('the answer file is on a SATA drive, and the clock has the local time of the VM', {
  timeout: patience,
}, async () => {
  const { driver, files, ask } = await qemuHost();
  const cloudInit = { unattend: '<unattend>{{name}}</unattend>' };
  const settings = { os: 'windows', timeZone: 'Asia/Kathmandu' } as const;
  const launch = launchOf(null, { boot: 'disk', cloudInit, settings });
  const guest = await driver.start(launch);
  const property = (path: string, name: string) => ask('qom-get', { path, property: name });
  expect(await property('/machine/peripheral/seed-drive', 'type')).toBe('ide-cd');
  // Windows reads the names of Joliet.
  const volume = ['-read_fs', 'norock', '-indev', files.seedImage];
  const names = execFileSync('xorriso', [...volume, '-ls', '/'], {
    encoding: 'utf8',
    stdio: 'pipe',
  });
  expect(names).toMatch(/'Autounattend\.xml'.*'Unattend\.xml'/s);
  const rtc = (await property('/machine', 'rtc-time')) as Record<string, number>;
  const { tm_year: year = 0, tm_mon, tm_mday, tm_hour, tm_min, tm_sec } = rtc;
  const aheadMs = Date.UTC(1900 + year, tm_mon, tm_mday, tm_hour, tm_min, tm_sec) - Date.now();
  expect(Math.round(aheadMs / 900_000) * 15).toBe(5 * 60 + 45);
  await guest.kill();
});

test.each([
  ['Europe/Berlin', '2027-03-28T00:59:59Z', '+0100'],
  ['Europe/Berlin', '2027-03-28T01:00:00Z', '+0200'],
  ['America/St_Johns', '2027-01-15T12:00:00Z', '-0330'],
  ['UTC', '2027-07-15T12:00:00Z', '+0000'],
])('the C library reads the zone %s at %s as %s', (timeZone, time, offset) => {
  const env = zoneEnvironment(launchOf(null, { settings: { timeZone } }), Date.parse(time));
  const options = { env: { ...process.env, ...env }, encoding: 'utf8' } as const;
  expect(execFileSync('date', ['+%z'], options).trim()).toBe(offset);
});
