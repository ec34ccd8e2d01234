// A start whose time is up after QEMU has responded, while its devices are attached.

import { expect, onTestFinished, test, vi } from 'vitest';
import { QemuGuest } from '../../../src/qemu/guest/guest.ts';
import { launchOf } from '../../support/guests.ts';
import { driverOf, monitor } from '../../support/stand-in.ts';
import { processesWith, tempFolder, until } from '../qemu/support.ts';
import { lateFastClock } from './fast-clock.ts';

test('fails, and does not return the guest that it has killed', async () => {
  const runDir = tempFolder();
  const clock = lateFastClock();
  const { waitUntilUp } = QemuGuest.prototype;
  const slow = vi.spyOn(QemuGuest.prototype, 'waitUntilUp').mockImplementation(async function (
    this: QemuGuest,
  ) {
    await waitUntilUp.call(this);
    clock.speedUp();
    await until(() => this.state === 'exited');
  });
  onTestFinished(() => slow.mockRestore());
  const driver = await driverOf(monitor('reply({});'), { runDir, clock });
  await expect(driver.start(launchOf(null))).rejects.toThrow('did not respond within');
  expect(processesWith(`${runDir}/`)).toEqual([]);
});
