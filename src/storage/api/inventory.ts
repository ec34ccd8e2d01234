// The storage inventory for status output: hosts, their devices, objects and their components. Answers come from the
// directory and from heartbeats, and may lag.

import type { DeviceClass, Encryption } from '../../model/device.ts';
import type { GraceReport } from '../../model/ha/keeper.ts';
import type { ComponentId, HostId, ObjectId, StoreId, VmId } from '../../model/ids.ts';
import type {
  SpaceForecast,
  SpaceOutlook,
  SpaceUsage,
} from '../../model/monitoring/device-space.ts';
import type { HostFaults } from '../../model/monitoring/host-faults.ts';
import type { StoragePolicy } from '../../model/policy.ts';
import type {
  Exposure,
  RepairWaitReason,
  SiteRiskReason,
  StripeSources,
} from '../../model/redundancy.ts';
import type { GuestPlaces, UnreadableDisk } from '../../model/text/unreadable-text.ts';
import type { Work } from '../../ports/slices.ts';
import type { Accessibility } from './access.ts';
import type { Progress } from './progress.ts';

/**
 * `active`: in sync and reachable. `absent`: its host does not answer; the component may come back as it was.
 * `degraded`: its host answers, but the device has failed or was replaced. `stale`: it has missed writes. `resyncing`:
 * it is getting what it missed.
 */
export type ComponentState = 'active' | 'absent' | 'stale' | 'resyncing' | 'degraded';

export interface VoteView {
  readonly host: HostId;
  /** A witness votes but holds no data of the object. */
  readonly role: 'data' | 'witness';
  readonly state: 'reachable' | 'absent' | 'degraded';
}

export interface ComponentView {
  readonly component: ComponentId;
  readonly host: HostId;
  readonly mirror: number;
  readonly stripe: number;
  readonly state: ComponentState;
  /** The device of its host that it is on; null if the host has only one. */
  readonly device: string | null;
}

export interface RetiredView extends Omit<ComponentView, 'mirror' | 'state'> {
  readonly reachable: boolean;
  /** It was a partial replica. */
  readonly partial?: true;
}

export interface PartialView extends Omit<ComponentView, 'mirror' | 'state'> {
  /** The host of the replica whose missed writes it holds. */
  readonly baseHost: HostId;
  /** Only an `active` one is reachable and has all of them. A `refused` one cannot be merged, so only a recovery reads it. */
  readonly state: 'active' | 'incomplete' | 'refused' | 'absent' | 'degraded';
}

export interface ObjectView {
  readonly object: ObjectId;
  readonly vm: VmId;
  readonly kind: 'namespace' | 'disk';
  readonly name: string;
  readonly sizeBytes: number;
  readonly policy: StoragePolicy;
  readonly accessible: Accessibility;
  readonly components: readonly ComponentView[];
  /** Components of the target layout, which is being filled to replace the present one; empty: there is none. */
  readonly next: readonly ComponentView[];
  /** Replaced components that are still kept; absent: there are none. */
  readonly retired?: readonly RetiredView[];
  /** Absent: there are none. */
  readonly partials?: readonly PartialView[];
  readonly voters: readonly HostId[];
  /** Voters that are replacing `voters`; meanwhile, decisions need majorities of both groups. Otherwise empty. */
  readonly nextVoters: readonly HostId[];
  /** The voters to which the votes return; absent: they have not retreated. */
  readonly homeVoters?: readonly HostId[];
  readonly votes: readonly VoteView[];
  readonly inSync: readonly ComponentId[];
  /** Progress of replicas that are being built or resynced; null: there are none, or no host reported any. */
  readonly resync: Progress | null;
  /** What no replica can read, as far as anybody has tried. */
  readonly unreadableBytes: number;
  /** Where that is. If there are many ranges, each may include good blocks. */
  readonly unreadableRanges: readonly { readonly offset: number; readonly length: number }[];
  readonly unreadableInGuest?: GuestPlaces;
  /** An operator has chosen this host's replica for those blocks, and the writer has yet to take them. */
  readonly acceptingFrom?: HostId;
  /** What keeps the object from complying with its policy, one sentence each; empty: it complies. */
  readonly problems: readonly string[];
}

export interface ScrubReport {
  /** Of the present pass, from 0 to 1. */
  readonly progress: number;
  /** Time since the last complete pass ended; without `completed`, since the first one began. */
  readonly ageMs: number;
  readonly completed: boolean;
  /** `ageMs` exceeds this host's scrub interval. */
  readonly overdue: boolean;
  /** Some of the components that this pass or the one before could not scrub. */
  readonly skipped: readonly ComponentId[];
  /** False: the last attempt to save the position has failed. */
  readonly saved: boolean;
}

export interface DeviceView {
  /** Null: unknown. */
  readonly store: StoreId | null;
  readonly name: string;
  readonly class: DeviceClass;
  /** Why the device is not used; null: it is used. */
  readonly problem: string | null;
  readonly totalBytes: number;
  readonly freeBytes: number;
  readonly fill: 'ok' | 'nearFull' | 'full';
  /** Null: there is too little history. */
  readonly forecast: SpaceForecast | null;
  /** Null unless it runs out of space. */
  readonly usage: SpaceUsage | null;
  /** Null: unknown. */
  readonly scrub: ScrubReport | null;
  /** Recent average of a small write plus its sync; null: there was none. */
  readonly latencyMs: number | null;
  /** What a test write takes, corrected for load; null: unknown. */
  readonly probeMs: number | null;
  /** The device is much slower than its peers. */
  readonly slow: boolean;
  /** Unless it is null, the device takes no new replicas. */
  readonly drain: 'draining' | 'drained' | null;
  readonly encryption: Encryption;
  /** The cluster requires encryption, and this device or its host's main device lacks it. It takes no replicas or votes. */
  readonly excluded: boolean;
  /** Number of objects that it votes on, by the directory. */
  readonly votes: number;
  /** What the components on the device may grow to, by the directory. */
  readonly provisionedBytes: number;
  /** What retired replicas take; absent: there are none. */
  readonly retiredBytes?: number;
  /** The multiple of its capacity up to which it is provisioned; null: it is not overcommitted. */
  readonly overcommitRatio: number | null;
  /** Number of components on the device, by the directory. */
  readonly components: number;
}

export interface StorageHostView {
  /** Absent: it has none. */
  readonly foundReplicas?: number;
  /** See `SpaceOutlook`. */
  readonly systemDriveRelief?: SpaceOutlook['systemDriveRelief'];
  readonly host: HostId;
  readonly reachable: boolean;
  /** Changes with each start of its daemon; null if it was never heard. */
  readonly incarnation: number | null;
  /** As it last reported. */
  readonly faults: HostFaults;
  /** State of the main device, which holds the host's votes. */
  readonly store: 'ok' | 'failed' | 'unknown';
  /** Why it failed. */
  readonly problem?: string;
  readonly site: string | null;
  /** `nearFull`: an early warning; `full`: the host takes no new objects. */
  readonly fill: 'ok' | 'nearFull' | 'full';
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** Number of components on the host, by the directory. */
  readonly components: number;
  /** The main device first. Space and components above are totals of all devices. */
  readonly devices: readonly DeviceView[];
}

/** A disk, named `VM/DISK`, with blocks that no replica can read. */
export interface DamagedDisk extends UnreadableDisk {
  readonly vm: VmId;
  /** The devices that have, or recently had, a replica of it. */
  readonly stores: readonly StoreId[];
  /** False: its voters or its in-sync replicas are out of reach. */
  readonly canBeOpened: boolean;
  /** It is a kept spare of its VM, which no command on disks can name. */
  readonly isSpare: boolean;
  /** The hosts of its replicas, also retired ones, that are out of reach. */
  readonly awayHosts: readonly HostId[];
  /** The hosts of the retired replicas that `disk accept` can read, the oldest first. */
  readonly retiredHosts: readonly HostId[];
  /** The same for partial replicas, in use or retired. They hold only some blocks. */
  readonly partialHosts: readonly HostId[];
  readonly inGuest: GuestPlaces;
}

/** What keeps a disk from getting format 2. */
export type ConversionObstacle =
  | { readonly reason: 'inaccessible' | 'damaged' }
  | { readonly reason: 'away' | 'out-of-sync' | 'resyncing'; readonly host: HostId }
  | { readonly reason: 'device-full'; readonly host: HostId; readonly device: string };

export interface UnconvertedDisk {
  /** `VM/DISK` */
  readonly disk: string;
  readonly sizeBytes: number;
  /** Null: it only waits for its turn, as far as this host can tell. */
  readonly obstacle: ConversionObstacle | null;
}

/** The disks of all VMs and images, by the format of their replicas. */
export interface ConversionView {
  readonly disksConverted: number;
  readonly bytesConverted: number;
  readonly left: readonly UnconvertedDisk[];
}

export interface ReplicaSpace {
  readonly component: ComponentId;
  readonly vm: VmId;
  /** Of the VM or the image. */
  readonly name: string;
  readonly isRunning: boolean;
  readonly bytes: number;
  readonly sizeBytes: number;
  /** It grows only by what the disk's user writes, and not by an import, a repair, a move or a merge. */
  readonly isWritten: boolean;
  /** Its place in the layout of its object. Null: it does not have all the data of a stripe. */
  readonly inSyncAs: {
    readonly disk: string;
    readonly stripe: number;
    readonly stripes: number;
  } | null;
}

/** The file system of a device, whatever capacity is configured. */
export interface MeasuredSpace {
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** Includes components that the directory does not know. */
  readonly replicaBytes: number;
  readonly replicas: readonly ReplicaSpace[];
  readonly mountPoint: string | null;
}

export interface StorageInventory {
  /** Null unless the device is in use on this host. It waits as long as the device hangs. */
  measureSpace(store: StoreId): Promise<MeasuredSpace | null>;
  /** For a device of this host. All hosts then have it in their `DeviceView`. */
  setOutlook(store: StoreId, outlook: SpaceOutlook): void;
  /** Of all VMs and images, by name. */
  damagedDisks(): DamagedDisk[];
  /** The hosts that were removed or have another store, if an object that the VM requires has no majority without them. */
  lostVoters(vm: VmId): HostId[];
  /** Whether the VM's own record has no majority without those hosts, so that a removal deletes the VM. */
  isLost(vm: VmId): boolean;
  /** By name; of one VM, or of all VMs and images. */
  misplacedDisks(vm?: VmId): Work<MisplacedDisk[]>;
  conversion(): ConversionView;
  repairs(): Work<DiskRepair[]>;
  /** Returns a function for one pass over many VMs, which share its view of the hosts. Null: the VM is unknown, or is being
   * created or removed. */
  vmOutlooks(): (vm: VmId) => VmOutlook | null;
  /** The stripes of all VMs and templates, whether they run or not. */
  dataSources(): Work<VmStripe[]>;
  /** What the loss of each site would cost now. The result keeps the present state of the hosts, so use it for one status only.
   * Null if no host has a site, or if all hosts are at one site. */
  siteOutlook(): SiteOutlook | null;
  siteOf(host: HostId): string | null;
  hosts(): StorageHostView[];
  /** The hosts whose daemon is silent while their keeper has the voters wait for it. */
  graces(): ReadonlyMap<HostId, GraceReport>;
  /** Whether the host's lease for a planned restart is still running, as far as this host has heard of it. It is only shown to people. */
  expectsRestart(host: HostId): boolean;
  objects(vm: VmId): ObjectView[];
  /** All that has to be kept: `objects`, and then the VM's kept spares, which it does not need to run. */
  storedObjects(vm: VmId): ObjectView[];
  /** The owners of stored objects, of all or of those `among`, that may have a vote or a replica on one of the hosts. This takes
   * far less time than their objects' views. */
  vmsStoredOn(hosts: readonly HostId[], among?: readonly VmId[]): Work<VmId[]>;
  object(object: ObjectId): ObjectView | null;
}

/** A disk with a replica that would be better elsewhere. */
export interface MisplacedDisk {
  readonly vm: VmId;
  /** The names of the disk's VM or image, and of its object. */
  readonly owner: string;
  readonly name: string;
  /** The hosts that have a replica on their system drive, although their data devices have room. */
  readonly onSystemDriveOf: readonly HostId[];
  /** Present if it could never be filled, and repair will not change that. */
  readonly tooLarge?: {
    /** The hard disk that the object is part of. */
    readonly disk: string;
    readonly sizeBytes: number;
    readonly fillableBytes: number;
  };
}

/** A disk that has fewer usable replicas than its policy says. */
export interface DiskRepair {
  /** `VM/DISK`. */
  readonly disk: string;
  readonly copies: number;
  readonly writer: HostId | null;
  readonly progress: Progress | null;
  /** Null: all that it lacks is being copied. */
  readonly wait: RepairWait | null;
}

export interface VmStripe extends StripeSources {
  readonly vm: VmId;
  readonly name: string;
}

/** What the next failure would cost a VM, and how it regains what it lacks. */
export interface VmOutlook {
  readonly isAccessible: boolean;
  /** The policy of one of its objects tolerates no failure. */
  readonly isUnmirrored: boolean;
  /** Of the objects whose policy tolerates a failure. Empty if the VM is inaccessible. */
  readonly exposures: readonly Exposure[];
  /** Of all its objects. */
  readonly allExposures: readonly Exposure[];
  readonly disks: readonly DiskRepair[];
  /** What repair waits for, with one entry for each of the VM's objects that lacks a vote. */
  readonly votes: readonly RepairWait[];
}

/** What the loss of a site would cost. */
export interface SiteOutlook {
  /** Keyed by the site's name. A witness without a site, and the group of full hosts without one, have a made-up key and no `name`. */
  readonly sites: ReadonlyMap<
    string,
    { readonly name: string | null; readonly hosts: readonly HostId[] }
  >;
  /** In a cluster of exactly two sites, the key of the site that gets the majority of each object's votes. Otherwise null. */
  readonly prevailing: string | null;
  /** The full hosts that have no site. */
  readonly unnamed: readonly HostId[];
  /** The owners of objects that are not VMs: the images and the cluster address. */
  otherOwners(): { readonly id: VmId; readonly name: string }[];
  /** The keys of the sites whose loss one of the VM's objects would not survive, each with the reason. */
  risksOf(vm: VmId): ReadonlyMap<string, SiteRiskReason>;
  /** The site whose loss would take every copy of a file that only `holders` have. Null if they are at several sites, or if no
   * other site has a full host. */
  siteWithAllCopies(holders: readonly HostId[]): string | null;
}

export interface RepairWait {
  readonly reason: RepairWaitReason;
  readonly detail?: string;
  /** Until its rebuild is due. */
  readonly delayMs?: number;
  /** No other host can take a replica, but the last copy gets a twin after this time. */
  readonly twinInMs?: number;
}
