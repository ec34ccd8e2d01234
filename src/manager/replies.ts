import type { HostState, Waiting } from '../ha/api.ts';
import type { ErrorCode } from '../model/errors.ts';
import type { DrainReason } from '../model/ha/drain.ts';
import type { Migration } from '../model/ha/migration.ts';
import type { RestartReason } from '../model/ha/restart.ts';
import type { HostId, VmId } from '../model/ids.ts';
import type { JsonValue } from '../model/json.ts';
import type { Quarantine } from '../model/link-health.ts';
import type { HostCapabilities, Offer } from '../model/vm/capabilities.ts';
import type { Warning } from '../model/warnings.ts';
import type {
  DeviceView,
  ObjectView,
  SalvagedDisk,
  SurvivingDisk,
} from '../storage/api/storage.ts';
import type { StorageInfo } from './ceph/api.ts';
import type { VmInfo } from './vm/info.ts';

export interface VmDetail extends VmInfo {
  /** Why HA was allowed to start the VM, the last time that it did; null: it never did, or the VM's record is out of
   * reach. */
  readonly restart: RestartReason | null;
  readonly objects: readonly ObjectView[];
}

export interface HostInfo {
  readonly name: HostId;
  /** Version of its build; null if it has not been seen. */
  readonly version: string | null;
  readonly state: HostState;
  readonly storage: 'reachable' | 'unreachable' | 'failed';
  readonly problem: string | null;
  /** It was put in maintenance, whether or not it knows that yet. */
  readonly maintenance: boolean;
  /** Why it takes no VMs, by its own report; null if it takes them, or is down. */
  readonly drain: DrainReason | null;
  /** Why VMs avoid the host, and for how long; null if they do not. */
  readonly quarantine: Quarantine | null;
  /** Hosts to or from which the storage network drops its large frames. */
  readonly blackHoles: readonly HostId[];
  readonly site: string | null;
  /** What it offers to guests; null if it runs none or has not reported it. */
  readonly capabilities: (HostCapabilities & Pick<Offer, 'storages'>) | null;
  readonly vms: number;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly diskTotalBytes: number;
  readonly diskFreeBytes: number;
  /** `full`: none of its devices takes new objects. */
  readonly diskFill: 'ok' | 'nearFull' | 'full';
  /** The main device comes first. Empty until the host has reported its devices. */
  readonly devices: readonly DeviceView[];
}

export interface ClusterStatus {
  readonly cluster: string;
  readonly answeredBy: HostId;
  /** Absent: `default`. */
  readonly timingProfile?: string;
  readonly master: HostId | null;
  readonly accelerator: string;
  readonly hosts: readonly HostInfo[];
  readonly vms: {
    readonly total: number;
    readonly running: number;
    readonly protected: number;
    readonly degraded: number;
  };
  readonly waiting: readonly Waiting[];
  /** Those that are queued or running. */
  readonly migrations: readonly Migration[];
  /** The Ceph storages; absent if there are none. */
  readonly storages?: readonly Pick<StorageInfo, 'name' | 'state'>[];
  /** What needs attention; empty if the cluster is healthy. */
  readonly warnings: readonly Warning[];
}

export interface MetadataOutcome {
  readonly vm: string;
  readonly done: boolean;
  readonly code: ErrorCode | null;
  readonly message: string | null;
}

export interface MetadataReply {
  readonly values: readonly {
    readonly vm: VmId;
    readonly name: string;
    readonly value: JsonValue;
    readonly revision: number;
  }[];
  /** Of the VMs asked for, those that have no such key, and (`inaccessible`) those that are not accessible now. */
  readonly without: readonly string[];
  readonly inaccessible: readonly string[];
  /** Number of object reads that the answer took. */
  readonly objectReads: number;
}

export interface ObjectInfo extends ObjectView {
  readonly vmName: string;
  /** `namespace`, or the name of a disk: `VM/LABEL` names an object for users. */
  readonly label: string;
}

/** What is left of a VM. */
export interface VmSurvivors {
  readonly vm: VmId;
  readonly name: string;
  /** Why the VM cannot be recovered, or needs no recovery; null: it can be. */
  readonly refusal: string | null;
  readonly disks: readonly SurvivingDisk[];
  /** Disks on shared storage, which the new VM does not get: the original may still use them. */
  readonly omittedPaths: readonly string[];
}

export interface RecoveredVm {
  readonly vm: VmInfo;
  /** By their names in the original. */
  readonly disks: readonly SalvagedDisk[];
}
