// What a VM boots unless its request says so. The built-in guest writes to the first disk, so it is only for a VM with no
// sign of another system. See docs/internals/decisions/0005-what-a-vm-boots.md.

import { type AnySettings, type SettingKey, settingValue } from './settings/values.ts';
import type { Boot } from './vm.ts';

/** Settings that only a guest with an operating system of its own needs. */
const systemKeys = ['os', 'firmware', 'secureBoot', 'tpm'] as const;
const mediaKeys = ['cdrom', 'cdrom2', 'bootOrder'] as const;

type Request = Partial<Record<(typeof systemKeys | typeof mediaKeys)[number], unknown>> & {
  readonly disks: readonly Partial<Record<'from' | 'path' | 'image', unknown>>[];
};

export function defaultBoot(request: Request): Boot {
  const [first] = request.disks;
  const hasSystem =
    [...systemKeys, ...mediaKeys].some((key) => request[key]) ||
    request.disks.some(({ from }) => from) ||
    (first?.path ?? first?.image) !== undefined;
  return hasSystem ? 'disk' : 'counter';
}

/** Whether the change gives the VM one of those settings. */
export function getsSystem(
  before: AnySettings,
  change: Partial<Record<SettingKey, unknown>>,
): boolean {
  return systemKeys.some((key) => change[key] && change[key] !== settingValue(before, key));
}

/** For a VM that is given a system or an installer later. */
export const withoutTestGuest = (boot: Boot): Boot => (boot === 'counter' ? 'disk' : boot);
