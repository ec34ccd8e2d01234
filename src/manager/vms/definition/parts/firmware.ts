// A VM's firmware and TPM. A change destroys no state unless that is asked for: the object of a feature that is turned
// off stays, and is used again when the feature returns.

import { HoldfastError } from '../../../../model/errors.ts';
import { action, advise, option } from '../../../../model/facts/action.ts';
import type { VmId } from '../../../../model/ids.ts';
import type { StoragePolicy } from '../../../../model/policy.ts';
import { efivarsName, firmwareSettingsOf } from '../../../../model/vm/firmware.ts';
import type { ObjectDisk, VmSpec } from '../../../../model/vm/vm.ts';
import { refused } from '../../../refused.ts';
import type { VmContext } from '../../../services/vm/context.ts';
import { type FirmwareChange, firmwareObjects } from '../firmware-objects.ts';
import type { Part } from '../part.ts';
import { contentOf } from './disks.ts';

export const firmwarePart: Part = {
  change: (spec, change) => (touchesFirmware(change) ? withChangedFirmware(spec, change) : spec),
  copy({ firmware }, { source }) {
    const sizeBytes = firmware && contentOf(source, efivarsName)?.sizeBytes;
    return sizeBytes === undefined ? {} : { efivars: { sizeBytes } };
  },
};

export async function assertMayChangeFirmware(
  { views, inUse }: VmContext,
  vm: VmId,
): Promise<void> {
  const view = views.find(vm);
  const at = views.running(view);
  if (at !== null && !(await inUse.isOffUnrecorded(view, at))) {
    const text = `VM ${view.name} is ${at.guest.state} on ${at.host}, and its firmware and TPM change only while it is off`;
    const hint = advise`Stop it first: ${action('POST /v1/vms/:vm/stop', { vm: view.name })}.`;
    throw new HoldfastError('conflict', text, { hint });
  }
  await inUse.assertNotExported(view);
  inUse.assertNotProtected(view);
}

export function touchesFirmware(change: FirmwareChange): boolean {
  const { firmware, secureBoot, tpm, resetEfivars } = change;
  return (firmware ?? secureBoot ?? tpm) !== undefined || resetEfivars === true;
}

/** The variables decide whether secure boot is enforced, because they hold its keys. So it changes only with them. */
function withChangedFirmware(spec: VmSpec, change: FirmwareChange): VmSpec {
  const { firmware, secureBoot = false, tpm = false, ...rest } = spec;
  const kind = change.firmware ?? firmware;
  const settings = firmwareSettingsOf({
    ...(kind === undefined ? {} : { firmware: kind }),
    secureBoot: change.secureBoot ?? (secureBoot && kind === 'uefi'),
    tpm: change.tpm ?? tpm,
  });
  const hasVariables = spec.disks.some(({ name }) => name === efivarsName);
  if (change.resetEfivars === true) {
    if (!hasVariables && settings.firmware === undefined) {
      throw refused('resetEfivars', `VM ${spec.name} has no UEFI variables`);
    }
  } else if (hasVariables && secureBoot !== (settings.secureBoot === true)) {
    const text = `Turning secure boot ${secureBoot ? 'off' : 'on'} replaces the UEFI variables of VM ${spec.name}, with its boot entries and enrolled keys`;
    const hint = advise`To accept that, use \`holdfast vm set\` with ${option('resetEfivars', '`--reset-efivars`')}.`;
    throw new HoldfastError('conflict', text, { hint });
  }
  return { ...rest, ...settings };
}

/** The objects to create for the change. The variables come last, because they may replace others. */
export function objectsForChange(
  spec: VmSpec,
  change: FirmwareChange,
  common: StoragePolicy,
): ObjectDisk[] {
  const settings = firmwareSettingsOf(withChangedFirmware(spec, change));
  if (change.resetEfivars !== true) return firmwareObjects(settings, spec.disks, common).reverse();
  const kept = spec.disks.filter(({ name }) => name !== efivarsName);
  return firmwareObjects({ ...settings, firmware: 'uefi' }, kept, common).reverse();
}
