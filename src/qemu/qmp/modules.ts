// QEMU loads a module at its first use. After an update it refuses the new build's file, and aborts at the next attempt to
// load any module (util/module.c). So no command may make a guest's QEMU try. `qom-list-types` tries all, and is never sent.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { guestFailed } from '../run-files.ts';
import type { QmpObject } from './qmp.ts';

export const moduleFolders: readonly string[] = [
  '/usr/lib/x86_64-linux-gnu/qemu',
  '/usr/lib64/qemu',
  '/usr/lib/qemu',
];

/** The file of the module that a command needs, if its driver is built as one. */
export function moduleOf(command: string, args: QmpObject): string | null {
  if (command === 'blockdev-add' && JSON.stringify(args).includes('"driver":"rbd"'))
    return 'block-rbd.so';
  return (args['driver'] ?? args['typename']) === 'usb-host' ? 'hw-usb-host.so' : null;
}

/** Throws if the process would try to load the module of another build. `maps` is its list of mapped files. */
export function assertLoadable(module: string, maps: string | null): void {
  if (maps?.includes(`/${module}`)) return;
  if (!moduleFolders.some((folder) => existsSync(join(folder, module)))) return;
  if (maps === null) throw guestFailed('its QEMU is busy');
  // The program is the first file that is mapped.
  if (!/ \/.*/.exec(maps)?.[0].endsWith(' (deleted)')) return;
  throw guestFailed(
    `QEMU was updated while the guest ran, so it cannot load ${module}: migrate or reboot the VM first`,
  );
}
