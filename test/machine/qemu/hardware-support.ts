// What the tests of guest hardware share: a driver with real QEMU, and a view of the guest through its second monitor.

import { existsSync } from 'node:fs';
import { createQemuDriver } from '../../../src/qemu/driver.ts';
import { QmpClient } from '../../../src/qemu/qmp/qmp.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { bootImages, clock, launchOf, log } from '../../support/guests.ts';
import { compileGuard, tempFolder } from './support.ts';

let guardPath = '';

export async function askQemu({ screenSocket }, command, args = {}) {
  const qmp = await QmpClient.connect(screenSocket, { clock, log }, { event() {}, closed() {} });
  try {
    return await qmp.execute(command, args);
  } finally {
    qmp.close();
  }
}

export async function qemuHost(runDir = tempFolder()) {
  if (!existsSync(guardPath)) guardPath = compileGuard();
  const options = { host: 'host-1', runDir, guardPath, clock, log, bootImages };
  const driver = await createQemuDriver({ ...options, accelerator: 'tcg' });
  const files = runFiles(runDir, launchOf(null).vm);
  const ask = (command, args = {}) => askQemu(files, command, args);
  return { driver, runDir, files, ask };
}
