// A VM's machine settings, labels and disk settings, as text for people.

import { formatSize, roundSize } from '../../model/quantities.ts';
import { type DiskLimits, type DiskSettings, limitKeys } from '../../model/vm/disk-settings.ts';
import { machineSettingsOf, uuidOf } from '../../model/vm/machine-settings.ts';
import type { VmStatsReply } from '../../schema/monitoring/stats.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import { isBandwidth, limitName } from '../values/machine-options.ts';

type Spec = VmReply['spec'];
type Row = readonly [label: string, value: string | undefined];

/** In the syntax of `--disk`; empty if there are none. */
export function limitsText(limits: DiskLimits = {}): string {
  const parts = limitKeys.flatMap((key) => {
    const value = limits[key];
    if (value === undefined) return [];
    return [`${limitName(key)}=${isBandwidth(key) ? `${formatSize(value)}/s` : value}`];
  });
  return parts.join(',');
}

/** In the syntax of `--disk`. */
function diskSettingsText({ bus = 'virtio', serial, limits }: DiskSettings): string {
  const parts = [`bus=${bus}`, serial === undefined ? '' : `serial=${serial}`, limitsText(limits)];
  return parts.filter((part) => part !== '').join(',');
}

export function topologyText(topology: object): string {
  return Object.entries(topology)
    .map(([key, count]) => `${key}=${count}`)
    .join(',');
}

function maxMemoryText({ maxMemoryBytes }: Spec): string | undefined {
  return maxMemoryBytes === undefined ? undefined : formatSize(maxMemoryBytes);
}

/** What changes only at a start, each under the name that people know. */
export function machineStartSettings(spec: Spec): Row[] {
  const { os = 'linux', uuid, topology, balloon, watchdog } = machineSettingsOf(spec);
  return [
    ['OS', os],
    ['UUID', uuid],
    ['topology', topology && topologyText(topology)],
    ['max CPUs', spec.maxCpus?.toString()],
    ['max memory', maxMemoryText(spec)],
    ['balloon', balloon ? 'yes' : 'no'],
    ['watchdog', watchdog ? 'yes' : 'no'],
    ...spec.disks
      .filter((disk) => !('snapshot' in disk || 'checkpoint' in disk))
      .map((disk): Row => [disk.name, diskSettingsText({ ...disk, limits: {} })]),
  ];
}

export function machineRows({ id, spec }: Pick<VmReply, 'spec'> & { readonly id?: string }): Row[] {
  const { os, uuid, topology, balloon, watchdog } = spec;
  const special = spec.disks.filter(({ bus, serial, limits }) => bus ?? serial ?? limits);
  return [
    ['Max CPUs', spec.maxCpus?.toString()],
    ['Max memory', maxMemoryText(spec)],
    ['Topology', topology && topologyText(topology)],
    ['OS', os],
    ['UUID', uuid ?? uuidOf(id ?? '') ?? undefined],
    ['Balloon', balloon ? 'yes' : undefined],
    ['Watchdog', watchdog ? 'yes' : undefined],
    ['Generation', spec.generation?.toString()],
    ['Freeze', spec.freeze === false ? 'no' : undefined],
    ...special.map((disk): Row => [disk.name, diskSettingsText(disk)]),
  ];
}

/** A row for each line of the description. */
export function labelRows({ project, tags, description }: Spec): (readonly [string, string])[] {
  const lines = description?.trimEnd().split(/\r?\n/) ?? [];
  return [
    ...(project === undefined ? [] : [['Project', project] as const]),
    ...(tags === undefined ? [] : [['Tags', tags.join(', ')] as const]),
    ...lines.map((line, index) => [index === 0 ? 'Description' : '', line] as const),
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
