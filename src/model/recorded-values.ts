// What the history records of a change of a VM's definition. New, removed, grown and moved disks have events of their own.

import { type Change, changesOf, secret, type Values } from './monitoring/changes.ts';
import { settingsOf } from './standby/standby.ts';
import { diskSettingsOf } from './vm/disk-settings.ts';
import { withGroupNames } from './vm/group-names.ts';
import { byKey, settingKeys, settingValue } from './vm/settings/values.ts';
import type { DiskSpec, VmSpec } from './vm/vm.ts';

/** A service check without its command or its query, which may hold a password. */
export const publicCheck = (check: string): string =>
  check.replace(/^(exec:|http:[^?]*\?).*/s, '$1(hidden)');

function diskValues(disk: DiskSpec): Values {
  const { required = true, ejected = false } = 'policy' in disk ? disk : {};
  return { ...diskSettingsOf(disk), required, ejected };
}

function valuesOf(spec: VmSpec, other: VmSpec): Values {
  const { name, boot, nics = [], cloudInit, standby } = withGroupNames(spec);
  const checks = settingValue(spec, 'checks');
  const disks = spec.disks.filter((disk) => other.disks.some((one) => one.name === disk.name));
  return {
    name,
    boot,
    ...byKey(settingKeys, (key) => settingValue(spec, key)),
    checks: secret(checks, checks.map(publicCheck)),
    ...Object.fromEntries(disks.map((disk) => [disk.name, diskValues(disk)])),
    ...Object.fromEntries(nics.map(({ name: card, ...rest }) => [card, rest])),
    cloudInit: {
      ip: cloudInit?.ip,
      sshKeys: secret(cloudInit?.sshKeys),
      userData: secret(cloudInit?.userData),
      unattend: secret(cloudInit?.unattend),
    },
    // A promotion and a demotion have events of their own.
    standby: standby && other.standby && settingsOf(standby),
  };
}

export function vmChanges(before: VmSpec, after: VmSpec): Change[] {
  return before === after ? [] : changesOf(valuesOf(before, after), valuesOf(after, before));
}
