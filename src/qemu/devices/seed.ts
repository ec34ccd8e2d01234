// The cloud-init seed as a device: an ISO image labelled `cidata`, made by xorriso at each start. It is a CD-ROM on
// virtio-scsi, because a virtio disk would take a vdX name and cloud kernels have no SATA driver. With an answer file
// it is on SATA, because Windows Setup has no virtio driver.

import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { cdromNames } from '../../model/vm/vm.ts';
import { runTool } from '../../platform/tool.ts';
import type { GuestLaunch } from '../../ports/guests.ts';
import type { RunFiles } from '../run-files.ts';
import { blockdev, device } from './options.ts';
import { fixedAddresses } from './pci.ts';

/** Everything that xorriso would take from the host is fixed: times, owners, modes and its own version. */
const fixedTime = { SOURCE_DATE_EPOCH: '946684800', TZ: 'UTC' };
const xorrisoArguments = [
  ...['-no_rc', '-report_about', 'SORRY', '-outdev', 'stdio:seed.iso'],
  ...['-volid', 'cidata', '-preparer_id', 'HOLDFAST', '-joliet', 'on', '-padding', '0'],
  ...['-volume_date', 'all_file_dates', `=${fixedTime.SOURCE_DATE_EPOCH}`],
  ...['-uid', '0', '-gid', '0', '-map', 'seed', '/'],
  ...['-chmod_r', 'a=r', '/', '--', '-chmod', 'a=rx', '/', '--'],
];

/** Writes `files.seedImage` with the given contents by file name. */
export async function writeSeed(
  files: RunFiles,
  contents: Readonly<Record<string, string>>,
): Promise<void> {
  const { dir, seedFolder, seedImage } = files;
  await rm(seedFolder, { recursive: true, force: true });
  await mkdir(seedFolder, { mode: 0o700 });
  try {
    for (const [name, text] of Object.entries(contents)) {
      await writeFile(join(seedFolder, name), text);
    }
    // User data may hold secrets, so the file gets its mode before it is filled.
    await writeFile(seedImage, '', { mode: 0o600 });
    await runTool('xorriso', xorrisoArguments, { cwd: dir, env: fixedTime });
  } finally {
    await rm(seedFolder, { recursive: true, force: true });
  }
}

export function seedArguments({ cloudInit }: GuestLaunch, files: RunFiles): string[] {
  if (cloudInit === undefined) return [];
  const file = { driver: 'file', filename: files.seedImage, locking: 'off' };
  const node = blockdev({ ...file, 'node-name': 'seed', 'read-only': true });
  // The port after those of the VM's own drives.
  const onSata = { id: 'seed-drive', bus: `ide.${cdromNames.length}`, drive: 'seed' };
  if (cloudInit.unattend !== undefined) return [...node, ...device('ide-cd', onSata)];
  return [
    ...node,
    ...device('virtio-scsi-pci', { id: 'seed-scsi', addr: fixedAddresses.seedController }),
    ...device('scsi-cd', { id: 'seed-drive', bus: 'seed-scsi.0', drive: 'seed' }),
  ];
}
