// Writes a VM's definition as a VM file. Settings follow from their table, and the keys of disks and cards from the stored
// definition, so a new one needs no line here.

import { bandwidthKeys, type DiskLimits } from '../model/disk-limits.ts';
import { hideSecrets } from '../model/hidden-secrets.ts';
import { definedOf, sameJson } from '../model/json.ts';
import { canonicalPolicy, type StoragePolicy } from '../model/policy.ts';
import { formatDuration, formatSize } from '../model/quantities.ts';
import { diskSettingsOf } from '../model/vm/disk-settings.ts';
import { withGroupNames } from '../model/vm/group-names.ts';
import type { Nic } from '../model/vm/nic.ts';
import type { AnyValue } from '../model/vm/settings/setting.ts';
import {
  givenValue,
  ownValue,
  type SettingKey,
  settingKeys,
  settingOf,
} from '../model/vm/settings/values.ts';
import { fileKeyOf, wordOf } from '../model/vm/settings/words.ts';
import {
  cdromNames,
  cdromOf,
  type DiskSpec,
  hardDisks,
  isPathDisk,
  isRbdDisk,
  objectDisks,
  type VmSpec,
} from '../model/vm/vm.ts';
import { cloudInit as seedKeys } from '../schema/vm/devices.ts';
import { yamlText } from '../yaml/yaml-text.ts';

export function vmFileText(stored: VmSpec, hasSecrets: boolean): string {
  const spec = withGroupNames(stored);
  const { name, boot, hardware, nics = [] } = spec;
  const disks = hardDisks(spec.disks);
  // A boot order may name only a drive that the VM has.
  const drives = cdromNames.filter((drive) => spec.bootOrder?.includes(drive));
  const names = [...disks, ...nics].map((device) => device.name).concat(drives);
  const inOrder = [...disks.map((_, at) => `disk${at}`), ...nics.map((_, at) => `nic${at}`)];
  const cdroms = cdromNames.flatMap((drive) => cdromOf(spec, drive) ?? []);
  const inserted = cdroms.filter(({ ejected }) => ejected !== true);
  const file: Record<string, unknown> = {
    name,
    ...Object.fromEntries(settingKeys.flatMap((key) => settingEntry(spec, key))),
    ...definedOf({ baseCpuFlags: hardware?.baseCpuFlags, boot, policy: commonPolicy(spec) }),
    disks: disks.map(diskEntry),
    ...definedOf(Object.fromEntries(inserted.map((one) => [one.name, one.source]))),
    ...(nics.length > 0 && { nics: nics.map(cardEntry) }),
    ...(!sameJson(names, inOrder) && { deviceNames: names }),
    ...definedOf({ cloudInit: seedOf(spec) }),
  };
  const comments = inserted
    .filter(({ source }) => source === undefined)
    .map((one) => `# The ISO image in ${one.name} came from a file. Name it as \`${one.name}\`.\n`);
  return comments.join('') + yamlText(hasSecrets ? file : hideSecrets(file));
}

/** A default is left out, unless the definition stores it because it was asked for. */
function settingEntry(spec: VmSpec, key: SettingKey): [string, unknown][] {
  const value = (settingOf(key).stored === 'ifGiven' ? givenValue : ownValue)(spec, key);
  return value === undefined ? [] : [[fileKeyOf(key), fileValue(key, value)]];
}

function fileValue(key: SettingKey, value: AnyValue): unknown {
  const { kind } = settingOf(key).type;
  if (kind === 'memory') return formatSize(value as number);
  if (kind === 'duration') return formatDuration(value as number);
  return kind === 'choice' ? wordOf(key, value as string) : value;
}

/** The VM's `policy` is for its ISO images and the state of its firmware. `apply` would give it to both drives. */
function commonPolicy({ disks }: VmSpec): object | undefined {
  const ofMedia = (...kinds: string[]) =>
    objectDisks(disks).filter(({ media = '' }) => kinds.includes(media));
  const [cdrom, other] = ofMedia('cdrom').map(({ policy }) => policyEntry(policy));
  const [state] = ofMedia('efivars', 'tpm');
  if (cdrom === undefined) return state && policyEntry(state.policy);
  return JSON.stringify(cdrom) === JSON.stringify(other ?? cdrom) ? cdrom : undefined;
}

function diskEntry(disk: DiskSpec): object {
  const settings = withFileLimits(diskSettingsOf(disk));
  if (isPathDisk(disk)) {
    const { path, format, unfenced } = disk;
    return { ...definedOf({ path, format, unfenced }), ...settings };
  }
  const size = formatSize(disk.sizeBytes);
  if (isRbdDisk(disk)) {
    const { storage, image, adopted } = disk;
    return { ...(adopted ? { image } : { size }), storage, ...settings };
  }
  if (disk.scratch) return { size, scratch: true, ...settings };
  const policy = policyEntry(disk.policy);
  return { size, policy, ...(disk.required === false && { required: false }), ...settings };
}

const policyEntry = (policy: StoragePolicy): object => withFileLimits(canonicalPolicy(policy));

/** A file has bandwidths as sizes. */
export function withFileLimits({ limits, ...rest }: { readonly limits?: DiskLimits }): object {
  if (limits === undefined) return rest;
  const sizes = bandwidthKeys.flatMap((key) =>
    limits[key] ? [[key, formatSize(limits[key])]] : [],
  );
  return { ...rest, limits: { ...limits, ...Object.fromEntries(sizes) } };
}

/** The bridge of a private network is random, and differs between clusters. */
function cardEntry({ name: _, ...card }: Nic): object {
  if (!('bridge' in card)) return card;
  const { bridge, ...rest } = card;
  const isNamed = (card.privateNetwork ?? bridge) !== bridge;
  // Without a list, the filter would allow the card's static address.
  const addresses = card.filter === 'ip' && { addresses: card.addresses ?? [] };
  return { ...(!isNamed && { bridge }), ...rest, ...addresses };
}

/** The definition also has the state of the instance, and may have the address of a removed card. */
function seedOf({ cloudInit, nics = [] }: VmSpec): object | undefined {
  if (cloudInit === undefined) return undefined;
  const used = nics.flatMap(({ name }) =>
    cloudInit.ip?.[name] ? [[name, cloudInit.ip[name]]] : [],
  );
  const seed = { ...cloudInit, ip: used.length > 0 ? Object.fromEntries(used) : undefined };
  return definedOf(Object.fromEntries(Object.entries(seed).filter(([key]) => key in seedKeys)));
}
