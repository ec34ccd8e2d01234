// A launch as the driver's machines see it: the host's request, and what a migration adds to it.

import type { DeviceIdentity } from '../model/passthrough/host-device.ts';
import type { DeviceRequest } from '../model/passthrough/requests.ts';
import { placeOfName } from '../model/vm/guest-names.ts';
import type { VmSize } from '../model/vm/machine-settings.ts';
import type { GuestLaunch, ServedDisk } from '../ports/guests.ts';

/** How many controllers of each kind a guest has. They stay when its disks are removed. */
export interface DiskControllers {
  readonly scsi: number;
  readonly sata: number;
}

export interface NamedPort {
  readonly guestName: string;
  readonly hasIoWindow: boolean;
}

/** What a guest's present network cards do not tell of its machine, once cards have been added or removed. */
export interface NicLayout {
  /** The root ports of `nic0`, `nic1` and so on; none if the guest has no hot-plug. */
  readonly ports: readonly { readonly hasIoWindow: boolean }[];
  /** The places of the cards whose names needed one at the start. */
  readonly named?: readonly NamedPort[];
  /** The number of the network of each user-mode card that it has had. */
  readonly networks: Readonly<Record<string, number>>;
  /** Cards that were hot-plugged. They have no boot ROM. */
  readonly plugged: readonly string[];
}

/** What a guest's present disks do not tell of its machine, once disks have been added or removed. */
export interface DiskLayout {
  /** It has root ports for this many disks, from `disk0` on. */
  readonly ports: number;
  /** The disks that have a device even while they are absent. */
  readonly placeholders: readonly string[];
}

export interface AddedDevices {
  /** The QEMU device type of each vCPU. */
  readonly cpus: readonly string[];
  /** The size of each in bytes. */
  readonly dimms: readonly number[];
}

/** What a guest takes of the host with one PCI card or USB device. */
export type Claim = DeviceIdentity & {
  /** The folders of its functions below /sys/devices, in the order of their addresses. */
  readonly paths: readonly string[];
  readonly groups: readonly number[];
  readonly reachesOutside: boolean;
  /** Only a USB device has one. */
  readonly node?: string;
};

/** A part of the launch record. */
export type Assignment = DeviceRequest & {
  /** Its place in the guest: the number of its root port, or of its USB port. */
  readonly port: number;
  readonly claim: Claim | null;
  /** The USB device is pulled out, and stays reserved. */
  readonly isPulled?: boolean;
};

export interface PassedHardware {
  readonly assignments: readonly Assignment[];
  /** By the number of the root port: what its card needs of the guest's address spaces. */
  readonly windows: readonly { readonly memoryBytes: number; readonly hasIo: boolean }[];
  /** The width of the addresses that the IOMMU of every card translates; absent: unknown. */
  readonly iommuBits?: number;
  readonly tree: { path(path: string): string };
}

/** By the guest's NUMA node: the host's node that it prefers, or null. */
export type HomeNodes = readonly (number | null)[];

/** `fencing`: an NFS 4 server refuses the guest's writes once it has lost the lock. */
export type DiskLock = 'fencing' | 'plain';
/** By the name of each disk at a path that QEMU locks. */
export type DiskLocks = Readonly<Record<string, DiskLock>>;

export interface MachineLaunch extends GuestLaunch {
  /** Absent: its program takes no locks. */
  readonly diskLocks?: DiskLocks;
  /** Only for a live migration: the disks whose locks the source holds until the switchover. */
  readonly lockedBySource?: readonly string[];
  /** What it got while it ran. `cpus` and `memoryBytes` stay as it booted: queues and the memory map depend on them. */
  readonly added?: AddedDevices;
  /** Absent: they follow from the disks and the cards. */
  readonly controllers?: DiskControllers;
  readonly nicLayout?: NicLayout;
  readonly diskLayout?: DiskLayout;
  /** The devices of the host that the driver has allocated. */
  readonly passed?: PassedHardware;
  /** Absent: it prefers no NUMA node of this host. */
  readonly homeNodes?: HomeNodes | undefined;
  /** How many ports its USB controller has; absent: QEMU's default. */
  readonly usbPorts?: number;
  /** The machine has the defaults of release 0.6.0: no sleep states, no UDP segmentation, a 32-bit SMBIOS entry point. Only a
   * guest that has run since an earlier release lacks them. */
  readonly hasPinnedDefaults?: true;
  /** Of the QEMU that is to run it; absent: unknown. */
  readonly qemuVersion?: string | undefined;
  /** This host has vhost-net. A migration's source and target may differ. */
  readonly hasVhost?: boolean;
  /** For a guest that arrives with the CPU model `host`: what this host has, and it has not had. */
  readonly hiddenCpuFeatures?: readonly string[];
  /** The guest's flags that this host lacks, and shows all the same. */
  readonly syntheticCpuFlags?: readonly string[];
  /** Set if the guest waits for its state from another host. It has what the source's definition does not tell. */
  readonly incoming?: {
    /** The exact size of the RAM; undefined for a process guest. */
    readonly ramBytes: number | undefined;
    readonly hasSparePorts: boolean;
  };
}

export type PortedMachine = Pick<MachineLaunch, 'nics' | 'nicLayout'>;

export function namedPortsOf({ nics = [], nicLayout }: PortedMachine): readonly NamedPort[] {
  if (nicLayout !== undefined) return nicLayout.named ?? [];
  return nics.flatMap(({ guestName, model }) =>
    guestName === undefined || placeOfName(guestName)?.scheme === 'onboard'
      ? []
      : { guestName, hasIoWindow: model === 'e1000e' },
  );
}

export function hasPinnedDefaults({ incoming, hasPinnedDefaults: had }: MachineLaunch): boolean {
  return incoming === undefined || had === true;
}

export function presentSize({
  cpus,
  memoryBytes,
  added,
}: VmSize & Pick<MachineLaunch, 'added'>): VmSize {
  return {
    cpus: cpus + (added?.cpus.length ?? 0),
    memoryBytes: (added?.dimms ?? []).reduce((sum, bytes) => sum + bytes, memoryBytes),
  };
}

/** The disks and the layers that the guest reaches over NBD. */
export function servedObjects({ disks, layers = {} }: GuestLaunch): ServedDisk[] {
  return [...disks.filter((disk) => 'socket' in disk), ...Object.values(layers).flat()];
}

export function hasSparePorts({ incoming, hardware, nics = [] }: MachineLaunch): boolean {
  return incoming?.hasSparePorts ?? (hardware !== undefined || nics.length > 0);
}

/** Whether the guest's processors are stopped until it is activated, or until `begin`. */
export function waitsAtStart({ incoming, isPrestarted, isHeld, disks }: MachineLaunch): boolean {
  if (isPrestarted === true || isHeld === true) return true;
  return incoming !== undefined || disks.some((disk) => 'image' in disk);
}

/** What a guest was started with. The VM's definition may change while the guest runs; its machine does not. */
export type StartedMachine = Pick<
  GuestLaunch,
  | 'cpus'
  | 'memoryBytes'
  | 'boot'
  | 'absentDisks'
  | 'hardware'
  | 'generation'
  | 'nics'
  | 'cloudInit'
  | 'bootOrder'
  | 'uefi'
  | 'tpm'
> &
  Pick<
    MachineLaunch,
    | 'settings'
    | 'attachments'
    | 'controllers'
    | 'nicLayout'
    | 'diskLayout'
    | 'added'
    | 'usbPorts'
    | 'hasPinnedDefaults'
  > & {
    readonly accelerator: string;
    readonly diskOrder: readonly string[];
    readonly hasSparePorts: boolean;
  };
