// The features that a host must know to run a VM, as its record lists them in `needs`.

import { hasSecurity, packetFilterNeed } from './network/card-security.ts';
import { savedMemoryNeed } from './snapshots/saved-memory.ts';
import { standbyNeed } from './standby/standby.ts';
import { backingOf } from './storage/backing.ts';
import { firmwareNeed, isFirmwareState } from './vm/firmware.ts';
import { guestDevicesNeed } from './vm/machine-settings.ts';
import { isBridged } from './vm/nic.ts';
import { settingNeeds, usedKeys } from './vm/settings/values.ts';
import { snapshotsNeed } from './vm/snapshot.ts';
import { isScratch, scratchNeed, usesGuestDevices, type VmSpec } from './vm/vm.ts';

export function needsOf(spec: VmSpec): string[] {
  const needs = [
    ...spec.disks.flatMap((disk) => backingOf(disk).needs),
    ...(spec.disks.some(isFirmwareState) ? [firmwareNeed] : []),
    ...(spec.disks.some(isScratch) ? [scratchNeed] : []),
    ...settingNeeds(usedKeys(spec)),
    ...(spec.nics?.filter(isBridged).some(hasSecurity) ? [packetFilterNeed] : []),
    ...(spec.standby === undefined ? [] : [standbyNeed]),
    ...(usesGuestDevices(spec) ? [guestDevicesNeed] : []),
    ...(spec.snapshots === undefined ? [] : [snapshotsNeed]),
    ...(spec.disks.some((it) => 'media' in it && it.media === 'memory') ? [savedMemoryNeed] : []),
  ];
  return [...new Set(needs)];
}
