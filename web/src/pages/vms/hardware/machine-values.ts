// Between the API and the form of a VM's firmware, machine settings, service checks, tags and description.

import type { AnyValue, SettingType } from '../../../../../src/model/vm/settings/setting.ts';
import {
  byKey,
  type KeyWith,
  keysWhere,
  type SettingKey,
  type SettingValue,
  settingOf,
  settingValue,
} from '../../../../../src/model/vm/settings/values.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import type { VmChangeBody } from '../../../../../src/schema/vm/vm-change.ts';

type Spec = Partial<VmReply['spec']>;

/** The settings whose declarations have a field. */
export type FormKey = KeyWith<{ form: object }>;
export const formKeys = keysWhere((it) => it.form) as readonly FormKey[];

/** A field holds a flag, or text. */
type Fields = { readonly [Key in FormKey]: SettingValue<Key> extends boolean ? boolean : string };

export interface Machine extends Fields {
  readonly cpuModel: string;
  readonly sockets: string;
  readonly cores: string;
  readonly threads: string;
  readonly project: string;
}

/** The types that a form has as numbers, with the unit of their fields. */
export const units: Partial<Record<SettingType['kind'], { size: number; suffix: string }>> = {
  count: { size: 1, suffix: '' },
  decimal: { size: 1, suffix: '' },
  memory: { size: 2 ** 20, suffix: ' in MiB' },
  duration: { size: 1000, suffix: ' in seconds' },
};

function fieldOf(spec: Spec, key: SettingKey): boolean | string {
  const { type, form } = settingOf(key);
  const value = settingValue(spec, key) ?? '';
  if (Array.isArray(value)) return value.join(form?.hasLines ? '\n' : ', ');
  if (typeof value === 'number') return `${value / (units[type.kind]?.size ?? 1)}`;
  return value as boolean | string;
}

function settingIn(machine: Machine, key: SettingKey): AnyValue | null {
  const { type, form, default: absent = null } = settingOf(key);
  const field = machine[key as FormKey];
  if (typeof field === 'boolean') return field;
  if (type.kind === 'decimal') return Number(field) || absent;
  const unit = units[type.kind];
  if (unit !== undefined) return Math.round(Number(field) * unit.size) || absent;
  if (type.kind !== 'list') return field || absent;
  const items = field.split(form?.hasLines ? '\n' : /[\s,]/).flatMap((item) => item.trim() || []);
  return [...new Set(items)];
}

export function machineOf(spec: Spec): Machine {
  const { topology } = spec;
  return {
    ...(byKey(formKeys, (key) => fieldOf(spec, key)) as Fields),
    // An existing VM without recorded hardware has the host's processor.
    cpuModel: spec.hardware?.cpuModel ?? (spec.name === undefined ? 'auto' : 'host'),
    sockets: `${topology?.sockets ?? ''}`,
    cores: `${topology?.cores ?? ''}`,
    threads: `${topology?.threads ?? ''}`,
    project: spec.project ?? '',
  };
}

function topologyOf({ sockets, cores, threads }: Machine) {
  if (sockets + cores + threads === '') return null;
  return {
    sockets: Number(sockets || 1),
    cores: Number(cores || 1),
    threads: Number(threads || 1),
  };
}

/** The number of vCPUs that the topology makes; null without one. */
export function cpusOf(form: Machine): number | null {
  const topology = topologyOf(form);
  return topology && topology.sockets * topology.cores * topology.threads;
}

type Changes = Pick<VmChangeBody, FormKey | 'cpuModel' | 'project' | 'topology'>;

function valuesOf(form: Machine): Readonly<Record<string, unknown>> {
  const { firmware, cpuModel } = form;
  return {
    ...byKey(formKeys, (key) => settingIn(form, key)),
    cpuModel,
    project: form.project || null,
    secureBoot: form.secureBoot && firmware === 'uefi',
    topology: topologyOf(form),
  };
}

/** Only what differs from `spec`: the API refuses even an unchanged firmware while the VM runs. */
export function machineChanges(spec: Spec, form: Machine): Changes {
  const old = valuesOf(machineOf(spec));
  const changed = Object.entries(valuesOf(form)).filter(
    ([key, value]) => JSON.stringify(value) !== JSON.stringify(old[key]),
  );
  return Object.fromEntries(changed);
}

/** Leaves out the defaults, so that a cluster in the middle of an upgrade accepts a plain VM. A new VM has nothing to
 * remove, so no value is null. */
export function machineRequest(form: Machine) {
  return machineChanges({}, form) as { [Key in keyof Changes]: NonNullable<Changes[Key]> };
}

/** The UEFI variables hold the keys of secure boot, so it changes only with them. */
export function replacesVariables(spec: Spec, form: Machine): boolean {
  const hasVariables = spec.disks?.some(({ name }) => name === 'efivars') === true;
  return hasVariables && machineChanges(spec, form).secureBoot !== undefined;
}

export function firmwareText({
  firmware,
  secureBoot,
}: {
  firmware?: string;
  secureBoot?: boolean;
}): string {
  if (firmware !== 'uefi') return 'BIOS';
  return secureBoot ? 'UEFI with secure boot' : 'UEFI';
}
