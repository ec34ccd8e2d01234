// The values of a VM's settings as a request, a change and the stored definition have them. Only the settings of the first
// release store their defaults, so a VM without a later setting has the definition that it had before that one existed.

import { sameJson } from '../../json.ts';
import type { Topology } from '../machine-settings.ts';
import { shareCommand } from '../share.ts';
import { basicSettings } from './basics.ts';
import { ruleSettings } from './ha.ts';
import type { AnyValue, Setting, ValueOf } from './setting.ts';
import { vmSettings } from './table.ts';

type Table = typeof vmSettings;
export type SettingKey = keyof Table;
/** The settings whose declarations have these facts. */
export type KeyWith<Facts> = {
  [Key in SettingKey]: Table[Key] extends Facts ? Key : never;
}[SettingKey];
export type SettingValue<Key extends SettingKey> = ValueOf<Table[Key]['type']>;

type HardwareKey = KeyWith<{ isHardware: true }>;
type StoredKey = Exclude<SettingKey, HardwareKey>;
type StartKey = Exclude<StoredKey, KeyWith<{ applies: 'now' }>>;
type MachineKey = Exclude<StartKey, keyof typeof basicSettings>;
export type RuleKey = keyof typeof ruleSettings;
type AlwaysKey = KeyWith<{ stored: 'always' }>;
type DefaultKey = KeyWith<{ default: unknown }>;

export type SettingsRequest = { readonly [Key in SettingKey]?: SettingValue<Key> };

export type ChangedValue<Key extends SettingKey> =
  | (Key extends 'affinity' ? Partial<SettingValue<Key>> : SettingValue<Key>)
  | (Key extends DefaultKey | HardwareKey | AlwaysKey ? never : null)
  | (Key extends KeyWith<{ acceptsNull: true }> ? null : never);

/** The settings whose stored values have a narrower type than those of a request. */
type Narrowed = Record<Exclude<KeyWith<{ default: false }>, RuleKey>, true> & {
  topology: Topology;
  firmware: 'uefi';
};

export type StoredSettings = {
  readonly [Key in StoredKey]?: Key extends keyof Narrowed ? Narrowed[Key] : SettingValue<Key>;
};

/** The settings of a whole definition. */
export type CompleteSettings = Omit<StoredSettings, AlwaysKey> &
  Required<Pick<StoredSettings, AlwaysKey>>;

/** What a guest is launched with. */
export type MachineSettings = Pick<StoredSettings, MachineKey>;

/** A request, or a definition, which has some settings in its `hardware`. */
export type AnySettings = SettingsRequest & {
  readonly hardware?: Pick<SettingsRequest, HardwareKey>;
};

export const settingOf = (key: SettingKey): Setting => vmSettings[key];

export const settingKeys = Object.keys(vmSettings) as readonly SettingKey[];

export function keysWhere(has: (setting: Setting) => unknown): SettingKey[] {
  return settingKeys.filter((key) => has(settingOf(key)));
}

export const hardwareKeys = keysWhere((it) => it.isHardware) as readonly HardwareKey[];
export const storedKeys = keysWhere((it) => !it.isHardware) as readonly StoredKey[];
export const startKeys = keysWhere(
  (it) => it.applies !== 'now' && !it.isHardware,
) as readonly StartKey[];
export const machineKeys = startKeys.filter((key): key is MachineKey => !(key in basicSettings));
export const ruleKeys = Object.keys(ruleSettings) as readonly RuleKey[];
const alwaysKeys = keysWhere((it) => it.stored === 'always');

/** Whether null removes the setting in a change. */
export function isRemovable(setting: Setting): boolean {
  if (setting.isHardware || setting.stored === 'always') return false;
  return setting.default === undefined || setting.acceptsNull === true;
}

/** The value that is given or implied, in its normal form; undefined if there is none. */
export function givenValue(vm: AnySettings, key: SettingKey): AnyValue | undefined {
  const { normalise, implied, isHardware } = settingOf(key);
  // `hardware.pci` is not the setting of that name.
  const hardware: SettingsRequest | undefined = isHardware && vm.hardware;
  const given = vm[key] ?? hardware?.[key] ?? implied?.(vm);
  return given === undefined || normalise === undefined ? given : normalise(given as never);
}

/** The value in its normal form; undefined if the VM has none, or the default. */
export function ownValue(vm: AnySettings, key: SettingKey): AnyValue | undefined {
  const value = givenValue(vm, key);
  return sameJson(value, settingOf(key).default) ? undefined : value;
}

/** The value in its normal form, or else the default, or else null. */
export function settingValue<Key extends SettingKey>(vm: AnySettings, key: Key) {
  const value = givenValue(vm, key) ?? settingOf(key).default ?? null;
  return value as SettingValue<Key> | (Key extends DefaultKey ? never : null);
}

/** The check that a file share has before its own. */
export const shareCheckOf = (vm: AnySettings, version?: number): string[] =>
  vm.share === true ? [`exec:${shareCommand(vm.shareClients, version)}`] : [];

export const hasChecks = (vm: AnySettings): boolean => vm.checks !== undefined || vm.share === true;

export const checkSettingsOf = (vm: AnySettings) => ({
  checks: [...shareCheckOf(vm), ...settingValue(vm, 'checks')],
  checkIntervalMs: settingValue(vm, 'checkIntervalMs'),
  checkGraceMs: settingValue(vm, 'checkGraceMs'),
  whenFailing: settingValue(vm, 'whenFailing'),
});

/** An object with these keys, but for those whose value is undefined. */
export function byKey<Key extends SettingKey, Value>(
  keys: readonly Key[],
  valueAt: (key: Key) => Value | undefined,
): Partial<Record<SettingKey, Value>> {
  const values: Partial<Record<SettingKey, Value>> = {};
  for (const key of keys) {
    const value = valueAt(key);
    if (value !== undefined) values[key] = value;
  }
  return values;
}

/** Returns only the settings of `vm`, or only some, in the form in which they are stored. */
export function storedSettings(
  vm: AnySettings,
  keys: readonly StoredKey[] = storedKeys,
): StoredSettings {
  return byKey(keys, (key) =>
    settingOf(key).stored ? givenValue(vm, key) : ownValue(vm, key),
  ) as StoredSettings;
}

type SizedSettings = AnySettings & Pick<CompleteSettings, 'memoryBytes'>;

/** Like `storedSettings`, with the defaults that every definition stores. */
export function completeSettings(
  vm: SizedSettings,
  keys: readonly StoredKey[] = storedKeys,
): CompleteSettings {
  const defaults = byKey(alwaysKeys, (key) => settingOf(key).default);
  return { ...defaults, ...storedSettings(vm, keys) } as CompleteSettings;
}

/** The settings of a copy of the VM, but for its hardware. */
export function copiedSettings(vm: SizedSettings, identity: 'keep' | 'new'): CompleteSettings {
  const isKept = (key: StoredKey): boolean => identity === 'keep' || settingOf(key).copy === 'kept';
  return completeSettings(vm, storedKeys.filter(isKept));
}

/** The settings among these that the VM uses. */
export function usedKeys(vm: AnySettings, keys: readonly SettingKey[] = storedKeys): SettingKey[] {
  return keys.filter((key) => ownValue(vm, key) !== undefined);
}

export const hasCpuShare = (vm: AnySettings): boolean =>
  usedKeys(vm, ['cpuWeight', 'cpuLimit']).length > 0;

/** What a host must know to run a VM that uses these settings. */
export function settingNeeds(keys: readonly SettingKey[]): string[] {
  return [...new Set(keys.flatMap((key) => settingOf(key).need ?? []))];
}
