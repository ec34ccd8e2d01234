// What the tests of guest hardware share: a driver with real QEMU, and a view of the guest through its second monitor.

import { createQemuDriver, type QemuDriverOptions } from '../../../src/qemu/driver.ts';
import { QmpClient } from '../../../src/qemu/qmp/qmp.ts';
import { runFiles } from '../../../src/qemu/run-files.ts';
import { bootImages, clock, launchOf, log } from '../../support/guests.ts';
import { compileGuard, tempFolder } from './support.ts';

type Options = Partial<QemuDriverOptions> & { readonly runDir: string };

export function qemuDriver(options: Options) {
  const usual = { host: 'host-1', guardPath: compileGuard(), clock, log, bootImages };
  return createQemuDriver({ ...usual, accelerator: 'tcg', ...options });
}

/** Boot code that writes the letter to the serial port: mov dx, 0x3f8; mov al, LETTER; out dx, al; hlt; jmp -3 */
export function bootCode(letter: string, bytes = 2 ** 20): Buffer {
  const image = Buffer.alloc(bytes);
  image.set([0xba, 0xf8, 0x03, 0xb0, letter.charCodeAt(0), 0xee, 0xf4, 0xeb, 0xfd]);
  image.set([0x55, 0xaa], 510);
  return image;
}

export async function askQemu({ screenSocket }, command, args = {}) {
  const qmp = await QmpClient.connect(screenSocket, { clock, log }, { event() {}, closed() {} });
  try {
    return await qmp.execute(command, args);
  } finally {
    qmp.close();
  }
}

export async function qemuHost(runDir = tempFolder()) {
  const driver = await qemuDriver({ runDir });
  const files = runFiles(runDir, launchOf(null).vm);
  const ask = (command, args = {}) => askQemu(files, command, args);
  return { driver, runDir, files, ask };
}
