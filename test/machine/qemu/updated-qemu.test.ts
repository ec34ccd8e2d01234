// A QEMU that an update has replaced aborts at its second attempt to load a module.

import { copyFileSync, mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { offerEncryption } from '../../../src/qemu/migration/encryption.ts';
import { assertLoadable, moduleOf } from '../../../src/qemu/qmp/modules.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { launchOf } from '../../support/guests.ts';
import { askQemu, qemuDriver } from './hardware-support.ts';
import { processesWith, tempFolder, until } from './support.ts';

test('a migration loads no module, and a replaced QEMU is kept from loading one', async () => {
  const [prefix, runDir] = [tempFolder(), tempFolder()];
  const qemuPath = join(prefix, 'bin/qemu');
  mkdirSync(join(prefix, 'bin'));
  copyFileSync('/usr/bin/qemu-system-x86_64', qemuPath);
  for (const folder of ['lib', 'share']) symlinkSync(`/usr/${folder}`, join(prefix, folder));
  const driver = await qemuDriver({ runDir, qemuPath, jail: { isEnabled: false } });
  const launch = launchOf(null, { boot: 'disk' });
  await driver.start(launch);
  const maps = () =>
    processesWith(qemuPath)
      .map((pid) => readFileSync(`/proc/${pid}/maps`, 'utf8'))
      .find((text) => text.includes(qemuPath));
  const modules = () => new Set(maps().match(/\/qemu\/\S+\.so/g));
  await until(() => maps().includes('hw-usb-host.so'));
  const before = modules();
  const execute = (command, args) => askQemu(runFiles(runDir, launch.vm), command, args);
  expect(await offerEncryption({ execute }, {})).toBeDefined();
  expect(modules()).toEqual(before);

  assertLoadable('hw-usb-redirect.so', maps());
  rmSync(qemuPath);
  assertLoadable('hw-usb-host.so', maps());
  expect(() => assertLoadable('hw-usb-redirect.so', maps())).toThrow('QEMU was updated');
});

test.each([
  ['blockdev-add', { driver: 'raw', file: { driver: 'rbd' } }, 'block-rbd.so'],
  ['blockdev-add', { driver: 'raw', file: { driver: 'nbd' } }, null],
  ['device_add', { driver: 'usb-host' }, 'hw-usb-host.so'],
])('%s with %j needs the module %s', (command, args, module) => {
  expect(moduleOf(command, args)).toBe(module);
});
