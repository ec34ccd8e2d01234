// Compares the machine settings, labels and disk settings of a VM with those of its definition. An absent key means its
// default, except that a VM keeps its UUID.

import { type JsonValue, sameJson } from '../../model/json.ts';
import { type DiskSettings, diskSettingsOf, limitKeys } from '../../model/vm/disk-settings.ts';
import { labelsOf, machineSettingsOf } from '../../model/vm/machine-settings.ts';
import { checkDefaults, checkSettingsOf } from '../../model/vm/service-checks.ts';
import { hardDisks, type VmSpec } from '../../model/vm/vm.ts';
import type { Difference } from '../../schema/vm/plan.ts';
import type { VmChange, VmRequest } from '../requests.ts';
import type { DiskSettingsChange } from '../vm/devices/machine.ts';

type Values = Readonly<Record<string, JsonValue>>;

export function diffMachine(
  spec: VmSpec,
  request: VmRequest,
): { readonly differences: Difference[]; readonly change: VmChange } {
  const own = differencesOf(machineValues(spec), machineValues({ ...uuidOnly(spec), ...request }));
  const disks = hardDisks(spec.disks).flatMap((disk, index) => {
    const wanted = request.disks[index];
    const differences = wanted && differencesOf(diskValues(disk), diskValues(wanted));
    return differences?.length ? [{ name: disk.name, differences }] : [];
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
      ...(own.some(({ key }) => key === 'topology') && request.cpus !== undefined
        ? { cpus: request.cpus }
        : {}),
      ...(disks.length === 0 ? {} : { disks: Object.fromEntries(changes) }),
    },
  };
}

const uuidOnly = ({ uuid }: VmSpec) => (uuid === undefined ? {} : { uuid });

function differencesOf(current: Values, wanted: Values): Difference[] {
  return Object.entries(wanted)
    .map(([key, to]) => ({ key, from: current[key] ?? null, to }))
    .filter(({ from, to }) => !sameJson(from, to));
}

function targets(differences: readonly Difference[]): object {
  return Object.fromEntries(differences.map(({ key, to }) => [key, to]));
}

/** Each value as a change takes it. */
function machineValues(vm: VmSpec | VmRequest): Values {
  const defaults = {
    os: 'linux',
    uuid: null,
    topology: null,
    balloon: false,
    watchdog: false,
    maxCpus: null,
    maxMemoryBytes: null,
  };
  const labels = { tags: [], description: '', ...labelsOf(vm), template: vm.template === true };
  const checks = { ...checkDefaults, ...checkSettingsOf(vm) };
  return { ...defaults, ...machineSettingsOf(vm), ...labels, ...checks, freeze: vm.freeze ?? true };
}

function diskValues(disk: DiskSettings): Values {
  return { bus: 'virtio', serial: null, limits: null, ...diskSettingsOf(disk) };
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
