// A VM's machine settings, labels and disk settings, as text for people.

import { limitsText } from '../../model/disk-limits.ts';
import { formatSize, roundSize } from '../../model/quantities.ts';
import { type DiskSettings, diskSettingsOf } from '../../model/vm/disk-settings.ts';
import { limitsBySource } from '../../model/vm/effective-limits.ts';
import { uuidOf } from '../../model/vm/machine-settings.ts';
import { basicSettings } from '../../model/vm/settings/basics.ts';
import type { AnyValue } from '../../model/vm/settings/setting.ts';
import {
  keysWhere,
  ownValue,
  type SettingKey,
  settingOf,
  settingValue,
  storedKeys,
} from '../../model/vm/settings/values.ts';
import type { VmStatsReply } from '../../schema/monitoring/stats.ts';
import type { VmReply } from '../../schema/vm/vm.ts';

type Spec = VmReply['spec'];
type Row = readonly [label: string, value: string | undefined];

/** What a disk's policy adds to its own limits, or overrides; empty if nothing. */
export function policyLimitsText(disk: Spec['disks'][number]): string {
  const { own, policy } = limitsBySource(disk);
  if (Object.keys(policy).length === 0) return '';
  const rest = limitsText(own) && `, ${limitsText(own)} from the disk`;
  return `${limitsText(policy)} from its storage policy${rest}`;
}

/** In the syntax of `--disk`. */
function diskSettingsText({ label, bus = 'virtio', serial, limits, backup }: DiskSettings): string {
  const parts = [
    label === undefined ? '' : `label=${label}`,
    `bus=${bus}`,
    serial === undefined ? '' : `serial=${serial}`,
    backup === false ? 'backup=no' : '',
    limitsText(limits),
  ];
  return parts.filter((part) => part !== '').join(',');
}

export function topologyText(topology: object): string {
  return Object.entries(topology)
    .map(([key, count]) => `${key}=${count}`)
    .join(',');
}

function valueText(key: SettingKey, value: AnyValue | null | undefined, comma: string) {
  if (value === null || value === undefined) return undefined;
  if (typeof value === 'boolean') return value ? 'yes' : 'no';
  if (Array.isArray(value)) return value.join(comma) || undefined;
  if (typeof value === 'object') return topologyText(value);
  return settingOf(key).type.kind === 'memory' ? formatSize(Number(value)) : String(value);
}

/** Those of the settings that `vm show` lists, and that differ from their defaults. */
export function settingRows(spec: Spec, keys: readonly SettingKey[]): Row[] {
  return keys.flatMap((key): Row[] => {
    const label = settingOf(key).shownAs?.replace(/^./, (letter) => letter.toUpperCase());
    return label === undefined ? [] : [[label, valueText(key, ownValue(spec, key), ' ')]];
  });
}

/** What changes only at a start, each under the name that people know. */
export function machineStartSettings(spec: Spec): Row[] {
  return [
    ...keysWhere((it) => it.applies === 'start').map(
      (key): Row => [settingOf(key).shownAs ?? key, valueText(key, settingValue(spec, key), ',')],
    ),
    ...spec.disks
      .filter((disk) => !('snapshot' in disk || 'checkpoint' in disk))
      .map((disk): Row => [disk.name, diskSettingsText({ ...disk, limits: {} })]),
  ];
}

export function machineRows({ id, spec }: Pick<VmReply, 'spec'> & { readonly id?: string }): Row[] {
  const uuid = spec.uuid ?? uuidOf(id ?? '');
  const keys = storedKeys.filter((key) => !(key in basicSettings));
  const special = spec.disks.filter((disk) => Object.keys(diskSettingsOf(disk)).length > 0);
  return [
    ...settingRows({ ...spec, ...(uuid && { uuid }) }, keys),
    ['Generation', spec.generation?.toString()],
    ...special.map((disk): Row => [disk.name, diskSettingsText(disk)]),
    ...spec.disks.map((disk): Row => [`${disk.name} limits`, policyLimitsText(disk) || undefined]),
  ];
}

/** Null if the guest has not reported it. */
export function guestMemoryText(
  sample: VmStatsReply['samples'][number] | undefined,
): string | null {
  const { memoryUsedBytes: used, memoryTotalBytes: total } = sample ?? {};
  if (used === undefined || total === undefined) return null;
  return `${roundSize(used)} of ${roundSize(total)}`;
}
