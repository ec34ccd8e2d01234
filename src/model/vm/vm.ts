// A VM's specification, stored as `vm.json` in its namespace object.

import type { AddressMark } from '../cluster-address.ts';
import { guestCpuOf } from '../cpu/cpu.ts';
import type { ObjectId } from '../ids.ts';
import type { ImageMark } from '../images/image.ts';
import { hasSecurity } from '../network/card-security.ts';
import type { GroupCopy } from '../network/firewall.ts';
import { networksOf } from '../network/guest-networks.ts';
import type { StoragePolicy } from '../policy.ts';
import type { NamespaceRecord } from '../record.ts';
import type { ImagesByStorage } from '../storage-problem.ts';
import type { Requirements } from './capabilities.ts';
import type { CloudInit } from './cloud-init.ts';
import { type DiskAttachment, type DiskSettings, diskSettingsOf } from './disk-settings.ts';
import { type FirmwareMedia, type FirmwareSettings, uefiBuildOf } from './firmware.ts';
import type { Generation } from './generation.ts';
import type { Hardware } from './hardware.ts';
import type { ImportMark } from './import-mark.ts';
import { isBridged, type Nic } from './nic.ts';
import { type PathDisk, sharesData } from './path-disk.ts';
import type { RbdDisk } from './rbd-disk.ts';
import { bootKinds } from './settings/basics.ts';
import { ruleSettings } from './settings/ha.ts';
import {
  byKey,
  type CompleteSettings,
  type RuleKey,
  ruleKeys,
  type SettingValue,
  type StoredSettings,
  startKeys,
} from './settings/values.ts';
import { liveRestoreOf, type Snapshot, type SnapshotMedia, type SnapshotPart } from './snapshot.ts';
import type { StandbyMark } from './standby-mark.ts';

/** `disk`: the firmware boots from the first disk. Anything else is the name of a boot image that the hosts'
 * configuration defines (kernel, initial RAM disk, command line). */
export type Boot = string;

/** A disk object of the store. */
export interface ObjectDisk extends DiskSettings, SnapshotPart {
  readonly name: string;
  readonly sizeBytes: number;
  readonly policy: StoragePolicy;
  /** False: the VM is accessible, and can be started, without this disk. */
  readonly required?: boolean;
  /** The object holds an ISO image, which the guest sees read-only in a CD-ROM drive, or the state of the firmware
   * or the TPM, or the guest's swap, or a part of a snapshot. */
  readonly media?: 'cdrom' | 'swap' | FirmwareMedia | SnapshotMedia;
  /** It has one replica, is not required, and is replaced by an empty one at each start. */
  readonly scratch?: true;
  /** The drive is empty. The image stays in the store. */
  readonly ejected?: boolean;
  /** The library image or URL that an ISO image was copied from. */
  readonly source?: string;
  /** The VM is suspended, and its next start continues from the memory in this object. */
  readonly checkpoint?: SavedMemory;
}

export interface SavedMemory {
  /** Wall-clock time. */
  readonly savedAtMs: number;
  /** What the guest ran with: the `startFields`, and the attachment of each hard disk. */
  readonly values: Partial<VmSpec>;
  readonly attachments: Readonly<Record<string, DiskAttachment>>;
}

/** Name of the disk object in a VM's CD-ROM drive. */
export const cdromName = 'cdrom';

/** The drives, and the disk objects in them. */
export const cdromNames = [cdromName, 'cdrom2'] as const;
export type CdromName = (typeof cdromNames)[number];

export type BootDevice = SettingValue<'bootOrder'>[number];

export type DiskSpec = ObjectDisk | PathDisk | RbdDisk;

export function isPathDisk(disk: DiskSpec): disk is PathDisk {
  return 'path' in disk;
}

export function isRbdDisk(disk: DiskSpec): disk is RbdDisk {
  return 'image' in disk;
}

export function isObjectDisk(disk: DiskSpec): disk is ObjectDisk {
  return !isPathDisk(disk) && !isRbdDisk(disk);
}

/** The entry in a record's `needs`. */
export const scratchNeed = 'scratch-disks';

export function isScratch(disk: DiskSpec): disk is ObjectDisk {
  return 'scratch' in disk;
}

/** Only the VM's snapshots have it. */
export function isRemovedDisk(disk: DiskSpec): boolean {
  return 'media' in disk && disk.media === 'removed';
}

/** The images that the guest has. */
export function rbdDisks(disks: readonly DiskSpec[]): RbdDisk[] {
  return disks.filter(isRbdDisk).filter((disk) => !isRemovedDisk(disk));
}

/** Undefined if none of the disks is on Ceph. */
export function imagesOf(disks: readonly DiskSpec[]): ImagesByStorage | undefined {
  if (rbdDisks(disks).length === 0) return undefined;
  const images = new Map<string, string[]>();
  for (const { storage, image } of rbdDisks(disks)) images.getOrInsert(storage, []).push(image);
  return Object.fromEntries(images);
}

export function objectDisks(disks: readonly DiskSpec[]): ObjectDisk[] {
  return disks.filter(isObjectDisk);
}

/** False if the VM boots from its first disk but does not require it. Without that disk its guest would run and do
 * nothing, even when the disk is back. */
export function canBoot({
  boot,
  disks = [],
}: {
  readonly boot?: Boot | undefined;
  readonly disks?: readonly DiskSpec[];
}): boolean {
  const [first] = disks;
  return boot !== 'disk' || first === undefined || !isObjectDisk(first) || first.required !== false;
}

/** Returns the specification kept in a VM's record; empty if the record is incomplete. */
export function specOf({ files }: Pick<NamespaceRecord, 'files'>): Partial<VmSpec> {
  return JSON.parse(files['vm.json'] ?? '{}') as Partial<VmSpec>;
}

/** A VM with snapshots may have hundreds of objects, so its definition is not parsed for each. */
const objectNames = new WeakMap<NamespaceRecord['files'], readonly string[]>();

/** Returns the name of a disk object as its VM's record has it: the disk's own record may not be known here yet. */
export function diskName(
  record: Pick<NamespaceRecord, 'files' | 'disks'>,
  object: ObjectId,
): string {
  const names =
    objectNames.get(record.files) ??
    objectDisks(specOf(record).disks ?? []).map(({ name }) => name);
  objectNames.set(record.files, names);
  return names[record.disks.indexOf(object)] ?? object;
}

/** Returns the record with `change` applied to its VM's specification. */
export function withSpec(record: NamespaceRecord, change: Partial<VmSpec>): NamespaceRecord {
  const files = {
    ...record.files,
    'vm.json': JSON.stringify({ ...specOf(record), ...change }),
  };
  return { ...record, files };
}

export function pathDisks(disks: readonly DiskSpec[]): PathDisk[] {
  return disks.filter(isPathDisk);
}

/** The first of the VMs that has this file or device, or a part of it. */
export function userOfPath<Vm extends { readonly spec: VmSpec }>(
  disk: PathDisk,
  vms: readonly Vm[],
): Vm | undefined {
  return vms.find(({ spec }) => pathDisks(spec.disks).some((one) => sharesData(one, disk)));
}

export const restartPriorities = ruleSettings.priority.type.choices;
export type RestartPriority = (typeof restartPriorities)[number];

/** Rules that HA follows when it restarts a VM or when the VM's host is cut off. They are part of the VM's protection
 * state, from which any master can read them. */
export interface HaRules extends Pick<StoredSettings, RuleKey> {
  readonly priority: RestartPriority;
}

export type HostAffinity = SettingValue<'affinity'>;

export function separateLabels({ separate }: Pick<HaRules, 'separate'>): readonly string[] {
  return typeof separate === 'string' ? [separate] : (separate ?? []);
}

/** How much the affinity prefers the host: 0 for a host that it does not name, and otherwise one more than its rank. */
export function affinityScore(affinity: HostAffinity | undefined, host: string): number {
  if (affinity?.hosts.includes(host) !== true) return 0;
  const rank = affinity.ranks?.[host];
  return typeof rank === 'number' ? 1 + rank : 1;
}

export interface VmSpec extends CompleteSettings, StandbyMark, ImageMark, AddressMark, Generation {
  readonly name: string;
  readonly boot: Boot;
  readonly disks: readonly DiskSpec[];
  /** Absent: the VM has the hardware of release 0.1.0 (`legacyHardware`), on the host's newest machine type. */
  readonly hardware?: Hardware;
  readonly nics?: readonly Nic[];
  /** Copies of the groups that its cards name, by id. Its host needs nothing else to filter for it. */
  readonly firewallGroups?: Readonly<Record<string, GroupCopy>>;
  /** How many of the changes that `version` counts only brought those copies up to date. */
  readonly copyUpdates?: number;
  readonly cloudInit?: CloudInit;
  /** Counts the changes of `cloudInit`, which is too large and too secret to be among the `startFields` itself. */
  readonly cloudInitRevision?: number;
  /** The CD-ROM drives that it has even without an image. */
  readonly drives?: readonly CdromName[];
  /** Counts the changes that HA must know of; absent: 0. */
  readonly version?: number;
  /** Only if the VM was created with an idempotency key. */
  readonly idempotency?: Idempotency;
  /** Only if the VM comes from a move file. */
  readonly imported?: ImportMark;
  /** The oldest first; absent if there is none. */
  readonly snapshots?: readonly VmSnapshot[];
}

/** Digests of a client's idempotency key, and of the request that it came with. */
export type Idempotency = { readonly key: string; readonly request: string };

/** The fields whose changes take effect at the VM's next start. */
export const startFields = [...startKeys, 'boot', 'nics', 'hardware', 'cloudInitRevision'] as const;

export type VmSnapshot = Snapshot<Pick<VmSpec, (typeof startFields)[number]>>;

/** The guest's hard disks: no images in a drive, no state of the firmware or the TPM, no swap, and no parts of snapshots. */
export function hardDisks(disks: readonly DiskSpec[]): DiskSpec[] {
  return disks.filter((disk) => !('media' in disk));
}

export function cdromOf(
  { disks }: Pick<VmSpec, 'disks'>,
  drive: CdromName = cdromName,
): ObjectDisk | null {
  return objectDisks(disks).find(({ media, name }) => media === 'cdrom' && name === drive) ?? null;
}

/** Whether a host must know `guestDevicesNeed` for the VM's disks and boot order. */
export function usesGuestDevices(spec: VmSpec): boolean {
  return (
    cdromOf(spec, 'cdrom2') !== null ||
    spec.disks.some((disk) => Object.keys(diskSettingsOf(disk)).length > 0) ||
    (spec.bootOrder ?? []).some((device) => !bootKinds.some((kind) => kind === device))
  );
}

/** Returns what a host must offer to run the VM; undefined: any host can. */
export function requirementsOf(
  {
    nics = [],
    hardware,
    disks = [],
    ...settings
  }: Pick<VmSpec, 'nics' | 'hardware'> &
    FirmwareSettings &
    Partial<Pick<VmSpec, 'disks' | 'snapshots'>>,
  needs: readonly string[] = [],
): Requirements | undefined {
  const bridged = nics.filter(isBridged);
  const bridges = [...new Set(bridged.map(({ bridge }) => bridge))];
  const tagged = bridged.filter(({ vlan, vlans }) => vlan ?? vlans).map(({ bridge }) => bridge);
  // In ascending order, so that the largest of a bridge stays.
  const mtus = bridged
    .flatMap(({ bridge, mtu }) => (mtu === undefined ? [] : [[bridge, mtu] as const]))
    .sort(([, a], [, b]) => a - b);
  const images = imagesOf(disks);
  const firmware = uefiBuildOf({ ...settings, disks });
  const restore = liveRestoreOf(settings);
  // Only the holder of the lock ends a restore that was given up, so a VM that waits for HA has to start first.
  const repository = restore?.acceptedBytes === undefined ? restore?.at.path : undefined;
  const requires: Requirements = {
    ...(firmware === undefined ? {} : { firmware }),
    ...(settings.tpm === true ? { tpm: true } : {}),
    ...(bridged.some(hasSecurity) ? { packetFilter: true } : {}),
    ...(mtus.length === 0 ? {} : { bridgeMtus: Object.fromEntries(mtus) }),
    ...(bridges.length === 0 ? {} : { bridges, networks: networksOf(bridged) }),
    ...(tagged.length === 0 ? {} : { vlanBridges: [...new Set(tagged)] }),
    ...(hardware === undefined
      ? {}
      : { machineType: hardware.machineType, ...guestCpuOf(hardware) }),
    ...(needs.length === 0 ? {} : { needs }),
    ...(images === undefined ? {} : { images }),
    ...(repository === undefined ? {} : { repository }),
  };
  return Object.keys(requires).length === 0 ? undefined : requires;
}

/** Returns only the HA rules of `from`. */
export function rulesOf(from: HaRules): HaRules {
  return byKey(ruleKeys, (key) => from[key]) as HaRules;
}

/** What a VM's guest does on the host that answers for it. */
export type GuestState = 'starting' | 'running' | 'paused' | 'stopping';

export type PowerState = 'off' | GuestState | 'unknown';

/** Service whose metadata in the namespace object is written by the host that runs the VM. */
export const runnerService = 'runner';
/** Metadata key for the values of `startFields` that the guest runs with, once they have been changed. */
export const startedWithKey = 'startedWith';
/** Metadata key of the disks that the guest of an epoch was started without (`DetachedDisks`). */
export const detachedKey = 'detached';

export type DetachedDisks = { readonly epoch: number; readonly disks: readonly string[] };
