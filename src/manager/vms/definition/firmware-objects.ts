// Checks a VM's choice of firmware and TPM, and adds the objects that hold their state.

import { advise, option } from '../../../model/facts/action.ts';
import { type StoragePolicy, strongestFirst } from '../../../model/policy.ts';
import {
  efivarsBytes,
  efivarsName,
  type FirmwareChoice,
  type FirmwareSettings,
  firmwareObject,
  firmwareSettingsOf,
  tpmName,
  tpmStateBytes,
} from '../../../model/vm/firmware.ts';
import {
  type Boot,
  type DiskSpec,
  hardDisks,
  isObjectDisk,
  type ObjectDisk,
} from '../../../model/vm/vm.ts';
import type { VmChangeBody } from '../../../schema/vm/vm-change.ts';
import type { VmRequestBody } from '../../../schema/vm/vm-request.ts';
import { refused } from '../../refused.ts';

type FirmwareRequest = Pick<VmRequestBody, keyof FirmwareChoice | 'efivars'>;
export type FirmwareChange = Pick<VmChangeBody, keyof FirmwareChoice | 'resetEfivars'>;

export function assertFirmware(settings: FirmwareSettings, boot: Boot): void {
  if (settings.secureBoot !== true) return;
  if (settings.firmware !== 'uefi') throw refused('secureBoot', 'it needs the firmware `uefi`');
  if (boot === 'disk') return;
  const hint = advise`Add ${option('boot', '`--boot disk`')}, which lets the firmware boot the VM.`;
  throw refused('secureBoot', `the VM boots the image ${boot} directly, without any check`, hint);
}

/** Returns the objects that the request needs and `disks` lack. They survive what any of the disks survives: without
 * them the VM does not start. */
export function firmwareObjects(
  request: FirmwareRequest,
  disks: readonly DiskSpec[],
  common: StoragePolicy,
): ObjectDisk[] {
  const { firmware, tpm } = firmwareSettingsOf(request);
  const sizeBytes = request.efivars?.sizeBytes ?? efivarsBytes['4m'];
  if (request.efivars !== undefined && firmware !== 'uefi') {
    throw refused('efivars', 'only a VM with the firmware `uefi` has them');
  }
  const sizes: readonly number[] = Object.values(efivarsBytes);
  if (!sizes.includes(sizeBytes)) {
    throw refused('efivars.sizeBytes', `expected ${sizes.join(' or ')}, found ${sizeBytes}`);
  }
  const ofDisks = hardDisks(disks).map((disk) => (isObjectDisk(disk) ? disk.policy : common));
  const [strongest = common] = ofDisks.sort(strongestFirst);
  return [
    ...(firmware === 'uefi' ? [firmwareObject(efivarsName, sizeBytes, strongest)] : []),
    ...(tpm === true ? [firmwareObject(tpmName, tpmStateBytes, strongest)] : []),
  ].filter(({ name }) => !disks.some((disk) => disk.name === name));
}
