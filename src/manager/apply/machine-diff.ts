// Compares the declared settings of a VM, and those of its disks, with those of its definition. An absent key means its
// default, except for what Holdfast has chosen for the VM.

import { autoCpuModel } from '../../model/cpu/cpu.ts';
import { limitKeys } from '../../model/disk-limits.ts';
import { type JsonValue, sameJson } from '../../model/json.ts';
import { getsSystem, withoutTestGuest } from '../../model/vm/default-boot.ts';
import { matchDisks } from '../../model/vm/device-labels/labels.ts';
import { type DiskSettings, diskSettingsOf } from '../../model/vm/disk-settings.ts';
import {
  type AnySettings,
  byKey,
  givenValue,
  type SettingKey,
  settingKeys,
  settingOf,
  settingValue,
} from '../../model/vm/settings/values.ts';
import { hardDisks, type VmSpec } from '../../model/vm/vm.ts';
import type { Difference } from '../../schema/vm/plan.ts';
import type { VmRequest } from '../requests.ts';
import type { WholeChange } from '../vms/definition/partial-change.ts';
import type { DiskSettingsChange } from '../vms/definition/parts/disks.ts';

type Values = Readonly<Record<string, JsonValue>>;

export function diffMachine(
  spec: VmSpec,
  request: VmRequest,
): { readonly differences: Difference[]; readonly change: WholeChange } {
  const { cpuModel, ...others } = request;
  const asked: AnySettings = cpuModel === autoCpuModel ? others : request;
  // Most settings have their default on both sides.
  const keys = settingKeys.filter(
    (key) =>
      givenValue(asked, key) !== undefined ||
      (givenValue(spec, key) !== undefined && !settingOf(key).isChosen),
  );
  const valuesOf = (vm: AnySettings) => byKey(keys, (key) => comparableValue(vm, key)) as Values;
  const isNewSystem = getsSystem(spec, asked);
  const boot = request.boot ?? (isNewSystem ? withoutTestGuest(spec.boot) : spec.boot);
  const own = differencesOf({ ...valuesOf(spec), boot: spec.boot }, { ...valuesOf(asked), boot });
  const disks = matchDisks(hardDisks(spec.disks), request.disks).flatMap((disk, index) => {
    const wanted = request.disks[index];
    const differences = disk && wanted && differencesOf(diskValues(disk), diskValues(wanted));
    return disk && differences?.length ? [{ name: disk.name, differences }] : [];
  });
  const changes = disks.map(({ name, differences }) => [name, diskChange(differences)]);
  return {
    differences: [
      ...own,
      ...disks.flatMap(({ name, differences }) =>
        differences.map((one) => ({ ...one, key: `${name}.${one.key}` })),
      ),
    ],
    // A new topology alone would change the number of vCPUs.
    change: {
      ...targets(own),
      ...(isNewSystem && boot === 'counter' && { boot }),
      ...(own.some(({ key }) => key === 'topology') && request.cpus !== undefined
        ? { cpus: request.cpus }
        : {}),
      ...(disks.length === 0 ? {} : { disks: Object.fromEntries(changes) }),
    },
  };
}

function comparableValue(vm: AnySettings, key: SettingKey): JsonValue {
  const { comparable } = settingOf(key);
  const value = settingValue(vm, key);
  return value === null || comparable === undefined ? value : comparable(value as never);
}

function differencesOf(current: Values, wanted: Values): Difference[] {
  return Object.entries(wanted)
    .map(([key, to]) => ({ key, from: current[key] ?? null, to }))
    .filter(({ from, to }) => !sameJson(from, to));
}

function targets(differences: readonly Difference[]): object {
  return Object.fromEntries(differences.map(({ key, to }) => [key, to]));
}

function diskValues(disk: DiskSettings & { readonly unfenced?: boolean }): Values {
  const { unfenced = false } = disk;
  return {
    bus: 'virtio',
    serial: null,
    limits: null,
    backup: true,
    ...diskSettingsOf(disk),
    unfenced,
  };
}

/** A change keeps the limits that it does not name. */
function diskChange(differences: readonly Difference[]): DiskSettingsChange {
  const change: DiskSettingsChange = targets(differences);
  const { limits } = change;
  if (!limits) return change;
  return {
    ...change,
    limits: Object.fromEntries(limitKeys.map((key) => [key, limits[key] ?? null])),
  };
}
