// UEFI firmware from Debian's OVMF, and the TPM. The variables are a flash device on the NBD export of the object
// `efivars`. The guard initialises them, and runs swtpm on the export of the object `tpm` (native/launcher/tpm.c).

import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { aboutVm } from '../../model/errors.ts';
import type { HostCapabilities } from '../../model/vm/capabilities.ts';
import { efivarsName, tpmName, type UefiBuild, uefiBuilds } from '../../model/vm/firmware.ts';
import type { GuestLaunch, ServedDisk } from '../../ports/guests.ts';
import { missingFiles, ovmfFiles } from '../firmware/ovmf.ts';
import type { MachineLaunch } from '../machine-launch.ts';
import { diskInJail, guestFailed, type RunFiles } from '../run-files.ts';
import { nbdNode } from './disks.ts';
import { blockdev, device } from './options.ts';

/** `TPM_FD` of the guard. */
const tpmDescriptor = 1000;

export function installedFirmware(): Required<Pick<HostCapabilities, 'firmwares' | 'hasTpm'>> {
  const folders = (process.env['PATH'] ?? '').split(delimiter);
  return {
    firmwares: uefiBuilds.filter((build) => missingFiles(build).length === 0),
    hasTpm: folders.some((folder) => existsSync(join(folder, 'swtpm'))),
  };
}

function stateObject(launch: GuestLaunch, name: string): ServedDisk {
  const disk = launch.disks.find((one) => one.name === name);
  if (disk !== undefined && 'socket' in disk) return disk;
  throw guestFailed(aboutVm(launch.name, `its object ${name} is not open`));
}

function uefiArguments(launch: GuestLaunch, build: UefiBuild): string[] {
  const code = { driver: 'file', filename: ovmfFiles[build].code, locking: 'off' };
  // Only code in system management mode may write the variables. Otherwise the guest's kernel could replace the keys.
  const secure = [
    ...['-machine', 'smm=on'],
    ...['-global', 'driver=cfi.pflash01,property=secure,value=on'],
  ];
  return [
    ...blockdev({ ...code, 'node-name': 'firmware', 'read-only': true }),
    ...blockdev(nbdNode(stateObject(launch, efivarsName))),
    ...['-machine', `pflash0=firmware,pflash1=${efivarsName}`],
    ...(build.endsWith('secure-boot') ? secure : []),
  ];
}

export function firmwareArguments(launch: GuestLaunch): string[] {
  const tpm = [
    ...['-chardev', `socket,id=tpm-control,fd=${tpmDescriptor}`],
    ...['-tpmdev', 'emulator,id=tpm,chardev=tpm-control'],
    ...device('tpm-tis', { tpmdev: 'tpm' }),
  ];
  return [
    ...(launch.uefi === undefined ? [] : uefiArguments(launch, launch.uefi)),
    ...(launch.tpm === true ? tpm : []),
  ];
}

/** An incoming guest gets both states with its migration. Its objects cannot be read before that. */
export function firmwareGuardOptions(
  launch: MachineLaunch,
  files: RunFiles,
  isJailed: boolean,
): string[] {
  const { uefi, incoming } = launch;
  const options: string[] = [];
  if (uefi !== undefined && incoming === undefined) {
    options.push('--efivars', stateObject(launch, efivarsName).socket);
    const template = uefi === 'uefi-secure-boot' ? files.efivarsTemplate : ovmfFiles[uefi].template;
    options.push('--efivars-template', template);
  }
  if (launch.tpm === true) {
    const state = stateObject(launch, tpmName);
    const { socket } = isJailed ? diskInJail(files.jail, state) : state;
    options.push(incoming === undefined ? '--tpm' : '--tpm-incoming', socket);
    options.push('--tpm-directory', files.tpmFolder);
  }
  return options;
}
