// Has a running guest follow a change of its VM's network cards or disk limits. The definition has changed by then, and the
// guest's host keeps trying by itself, so a failure is only a warning.

import { asHoldfastError, isError } from '../../../model/errors.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { VmChange } from '../../api.ts';

export async function changeLive(
  view: VmView,
  { nics, addNics, disks = {} }: VmChange,
  control: (view: VmView, action: 'syncDevices') => Promise<readonly string[]>,
): Promise<{ readonly warning?: string }> {
  const canHotplug = view.activeSpec.hardware?.spareNicPorts !== undefined;
  const hasLimits = Object.values(disks).some(({ limits }) => limits !== undefined);
  if (!hasLimits && !(canHotplug && (nics ?? addNics) !== undefined)) return {};
  const problems = await control(view, 'syncDevices').catch((error: unknown) => {
    if (isError(error, 'not-running')) return [];
    const { message } = asHoldfastError(error, 'internal');
    return [`The running guest gets the change as soon as it can: ${message}.`];
  });
  return problems.length === 0 ? {} : { warning: problems.join(' ') };
}
