// Applies and checks the optional settings of a VM's machine and disks, for creating and changing a VM.

import { formatSize } from '../../../model/quantities.ts';
import { assertDistinctLabels, hasDeviceLabels } from '../../../model/vm/device-labels/labels.ts';
import {
  bandwidthKeys,
  type DiskSettings,
  iopsKeys,
  withDiskSettings,
} from '../../../model/vm/disk-settings.ts';
import { cpusOf, type VmSize } from '../../../model/vm/machine-settings.ts';
import { parseCheck } from '../../../model/vm/service-checks.ts';
import { vmSettings } from '../../../model/vm/settings/table.ts';
import {
  type AnySettings,
  ownValue,
  type SettingKey,
  type StoredSettings,
  settingOf,
  storedSettings,
  usedKeys,
} from '../../../model/vm/settings/values.ts';
import {
  type BootDevice,
  type CdromName,
  type DiskSpec,
  hardDisks,
  usesGuestDevices,
  type VmSpec,
} from '../../../model/vm/vm.ts';
import type { VmChangeBody } from '../../../schema/vm/vm-change.ts';
import type { Upgrade } from '../../settings/upgrade.ts';
import { refused } from '../refused.ts';

/** Absent keys stay as they are; null removes a setting. */
export type DiskSettingsChange = NonNullable<VmChangeBody['disks']>[string];

/** Whether the image is ejected. A plain flag is for the first drive, as hosts of every release forward it. */
export type CdromChange = boolean | { readonly drive: CdromName; readonly ejected: boolean };

/** QEMU limits either the total or the two directions. `key` names the disk in the error. */
export function assertDiskSettings(key: string, { limits = {} }: DiskSettings): void {
  for (const [total, ...directions] of [iopsKeys, bandwidthKeys]) {
    const other = directions.find((one) => limits[one] !== undefined);
    if (limits[total] === undefined || other === undefined) continue;
    throw refused(`${key}.limits`, `\`${total}\` and \`${other}\` exclude each other`);
  }
}

export function assertTopology({ cpus, topology }: Pick<VmSpec, 'cpus' | 'topology'>): void {
  if (topology === undefined || cpusOf(topology) === cpus) return;
  const { sockets, cores, threads } = topology;
  const product = `${sockets} x ${cores} x ${threads} = ${cpusOf(topology)} vCPUs`;
  const hint = 'Give a topology that fits, or none (`holdfast vm set NAME --unset topology`).';
  throw refused('topology', `it has ${product}, and \`cpus\` is ${cpus}`, hint);
}

export function assertSettings(vm: VmSize & StoredSettings): void {
  const { cpus, memoryBytes, maxCpus = cpus, maxMemoryBytes = memoryBytes } = vm;
  const hint = (option: string): string =>
    `Raise the maximum (--${option}). A running guest gets it at its next start.`;
  if (cpus > maxCpus) {
    throw refused('cpus', `${cpus} is more than the VM's maximum of ${maxCpus}`, hint('max-cpus'));
  }
  if (memoryBytes > maxMemoryBytes) {
    const text = `${formatSize(memoryBytes)} is more than the VM's maximum of ${formatSize(maxMemoryBytes)}`;
    throw refused('memory', text, hint('max-memory'));
  }
  for (const key of usedKeys(vm)) {
    const problem = settingOf(key).problem?.(ownValue(vm, key) as never, vm) ?? null;
    if (problem !== null) throw refused(key, problem);
  }
}

export function assertChecks({ checks = [] }: Pick<StoredSettings, 'checks'>): void {
  for (const [index, text] of checks.entries()) {
    const check = parseCheck(text);
    if (typeof check === 'string') throw refused(`checks[${index}]`, `expected ${check}`);
  }
}

/** Without `keys`, it checks all settings but those of the hardware. */
export function assertSettingLevels(
  vm: AnySettings,
  upgrade: Pick<Upgrade, 'require'>,
  keys?: readonly SettingKey[],
): void {
  for (const key of usedKeys(vm, keys)) {
    const { feature, featureUse } = settingOf(key);
    const subject = featureUse?.(ownValue(vm, key) as never);
    if (feature !== undefined && subject !== null) upgrade.require(feature, subject);
  }
}

export function assertMachineLevel(spec: VmSpec, upgrade: Pick<Upgrade, 'require'>): void {
  assertSettingLevels(spec, upgrade);
  if (spec.cloudInit?.removedKeys ?? spec.cloudInit?.userDataRevision)
    upgrade.require('cloudInitChange');
  if (usesGuestDevices(spec)) upgrade.require('guestDevices');
  if (spec.generation !== undefined) upgrade.require('generationId');
  if (spec.nics?.some((nic) => 'queues' in nic)) upgrade.require('nicQueues');
  if (spec.nics?.some((nic) => 'filter' in nic)) upgrade.require('addressFilter');
  if (spec.nics?.some((nic) => 'firewall' in nic)) upgrade.require('firewall');
  if (hasDeviceLabels(spec)) upgrade.require('deviceLabel');
}

/** Returns the definition with its settings in their stored form. Other keys keep their order. */
export function withStoredSettings(spec: VmSpec): VmSpec {
  const stored = storedSettings(spec);
  const entries = Object.entries({ ...spec, ...stored });
  const kept = entries.filter(([key]) => key in stored || !(key in vmSettings));
  return Object.fromEntries(kept) as Partial<VmSpec> as VmSpec;
}

export function withChangedDisks(spec: VmSpec, changes: VmChangeBody['disks'] = {}): VmSpec {
  for (const name of Object.keys(changes)) {
    const disk = spec.disks.find((one) => one.name === name);
    if (disk === undefined) throw refused(name, `VM ${spec.name} has no such disk`);
    if ('media' in disk)
      throw refused(name, 'only a hard disk has a label, a bus, a serial number and limits');
  }
  const disks = spec.disks.map((disk) => {
    const change = changes[disk.name];
    return change === undefined ? disk : changedDisk(disk, change);
  });
  const isRelabelled = Object.values(changes).some(({ label }) => label);
  if (isRelabelled) assertDistinctLabels('disks', hardDisks(disks));
  return { ...spec, disks };
}

function changedDisk(disk: DiskSpec, { limits, ...plain }: DiskSettingsChange): DiskSpec {
  const settings = withoutNulls({
    ...disk,
    ...plain,
    limits: limits === null ? null : withoutNulls({ ...disk.limits, ...limits }),
  }) as DiskSettings;
  assertDiskSettings(disk.name, settings);
  return withDiskSettings(disk, settings);
}

function withoutNulls(values: object): object {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== null));
}

/** The boot order for a copy of the VM that has only these disks, and renumbers its disks and cards. */
export function renumberedBootOrder(
  { bootOrder = [], nics = [] }: VmSpec,
  disks: readonly { readonly name: string }[],
): BootDevice[] {
  return bootOrder.flatMap((device): BootDevice[] => {
    if (!/^(disk|nic)\d/.test(device)) return [device];
    const [kind, kept] = device.startsWith('disk')
      ? (['disk', disks] as const)
      : (['nic', nics] as const);
    const index = kept.findIndex(({ name }) => name === device);
    return index < 0 ? [] : [`${kind}${index}`];
  });
}
