// The manager's interface: what a host's API, and through it the CLI, can ask of the cluster. Any host answers for the
// whole part of the cluster that it can reach. Asynchronous requests about other VMs are forwarded (forward/).

import type { HostState, Waiting } from '../ha/api.ts';
import type { DeviceClass } from '../model/device.ts';
import type { ErrorCode } from '../model/errors.ts';
import type { ClusterEvent } from '../model/events.ts';
import type { DrainReason } from '../model/ha/drain.ts';
import type { Migration } from '../model/ha/migration.ts';
import type { VmRecovery } from '../model/ha/recovery.ts';
import type { RestartReason } from '../model/ha/restart.ts';
import type { HostId, VmId } from '../model/ids.ts';
import type { JsonValue } from '../model/json.ts';
import type { Quarantine } from '../model/link-health.ts';
import type { Control } from '../model/operations/control.ts';
import type { Task } from '../model/operations/task.ts';
import type { StoragePolicy } from '../model/policy.ts';
import type { FreezeSetting } from '../model/snapshots/consistency.ts';
import type { SizeChange } from '../model/storage/disk-resize.ts';
import type { HostCapabilities, Offer } from '../model/vm/capabilities.ts';
import type { CloudInit } from '../model/vm/cloud-init.ts';
import type { DiskSettings } from '../model/vm/disk-settings.ts';
import type { MachineRequest, VmLabels } from '../model/vm/machine-settings.ts';
import type { DiskFormat } from '../model/vm/path-disk.ts';
import type { Boot, BootDevice, HaRules, Idempotency, VmSpec } from '../model/vm/vm.ts';
import type { Warning } from '../model/warnings.ts';
import type { RestartPreparation } from '../runner/api.ts';
import type {
  DeviceView,
  ObjectView,
  SalvagedDisk,
  SurvivingDisk,
  VmPlacement,
} from '../storage/api/storage.ts';
import type { VmPlanOf } from './apply/vm-plan.ts';
import type { BackupRequest } from './backup/order.ts';
import type { RepositoryAdmin } from './backup/repository/requests.ts';
import type { BackupSchedules } from './backup/schedules/api.ts';
import type { Capacity } from './capacity/capacity.ts';
import type {
  RequestCheck,
  StorageAdmin,
  StorageInfo,
  StorageRecovery,
  StorageRecoveryRequest,
} from './ceph/api.ts';
import type { DeviceLayout } from './clone/layout.ts';
import type { CloneRequest } from './clone/request.ts';
import type { Consoles } from './console/consoles.ts';
import type { DiskBalancing } from './disk/disk-balancing.ts';
import type { DiskService, DiskServiceRequest } from './disk/export.ts';
import type { FirmwareChange, FirmwareRequest } from './firmware/request.ts';
import type { History } from './history/history.ts';
import type { Maintenance, Shutdown } from './maintenance/api.ts';
import type { Migrations } from './migration/migrations.ts';
import type { MonitoringOf, SnapshotOf } from './monitoring/api.ts';
import type { VmStats } from './monitoring/vm-stats.ts';
import type { Webhooks } from './monitoring/webhooks.ts';
import type { HaControl } from './settings/ha-control.ts';
import type { Upgrade } from './settings/upgrade.ts';
import type { VmSnapshots } from './snapshots/snapshots.ts';
import type { Tasks } from './tasks/tasks.ts';
import type { VmCondition } from './vm/condition.ts';
import type { CdromChange, DiskSettingsChanges } from './vm/devices/machine.ts';
import type { HardwareRequest } from './vm/hardware.ts';
import type { VmImport } from './vm/import.ts';
import type { VmInfo } from './vm/info.ts';
import type { NicChanges, NicRequest } from './vm/nics.ts';
import type { Explainer } from './why/api.ts';

export type { VmInfo };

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

export type Snapshot = SnapshotOf<ClusterStatus>;
export type Monitoring = MonitoringOf<ClusterStatus>;

/** A new disk (`sizeBytes`), an existing RBD `image`, or what exists at `path` on each host. */
export interface DiskRequest extends DiskSettings {
  readonly sizeBytes?: number;
  readonly policy?: string | StoragePolicy;
  readonly required?: boolean;
  readonly scratch?: boolean;
  readonly path?: string;
  readonly format?: DiskFormat;
  /** A storage's name, or `builtin`. Absent: the default storage, but the built-in store for a disk with a policy. */
  readonly storage?: string;
  /** An image of `storage`, which is adopted in place. */
  readonly image?: string;
}

/** The VM that a user asks for, and where to place its objects. Names of policies are resolved against the cluster's
 * policies. */
export interface VmRequest
  extends VmPlacement,
    MachineRequest,
    VmLabels,
    FreezeSetting,
    FirmwareRequest,
    HardwareRequest,
    Partial<HaRules> {
  readonly name: string;
  readonly cpus?: number;
  readonly memoryBytes: number;
  readonly disks: readonly DiskRequest[];
  readonly policy?: string | StoragePolicy;
  readonly boot?: string;
  readonly protected?: boolean;
  readonly template?: boolean;
  readonly nics?: readonly NicRequest[];
  /** Adds a disk object for an ISO image of this size. */
  readonly cdrom?: { readonly sizeBytes: number };
  readonly cdrom2?: { readonly sizeBytes: number };
  readonly bootOrder?: readonly BootDevice[];
  readonly cloudInit?: CloudInit;
  /** Accept placement rules that contradict those of other VMs. */
  readonly skipRuleCheck?: boolean;
  /** If a VM was created with this key, the result is that VM. */
  readonly idempotency?: Idempotency;
  /** For a copy of another VM. */
  readonly layout?: DeviceLayout;
}

type Settable = Pick<VmSpec, 'name' | 'cpus' | 'memoryBytes' | 'boot' | 'protected' | 'priority'>;
type Removable = Omit<HaRules, 'priority'> &
  Pick<VmSpec, 'bootOrder'> &
  Pick<MachineRequest, 'uuid' | 'topology'>;

/** Absent fields stay as they are; null removes a setting. */
export type VmChange = Partial<Settable> & {
  readonly [Key in keyof Removable]?: NonNullable<Removable[Key]> | null;
} & Pick<VmRequest, 'skipRuleCheck' | 'template' | 'freeze'> &
  NicChanges &
  FirmwareChange &
  Omit<MachineRequest, 'uuid' | 'topology'> &
  VmLabels & {
    readonly newGeneration?: boolean;
    readonly addTags?: readonly string[];
    readonly removeTags?: readonly string[];
    readonly disks?: DiskSettingsChanges;
  } & HardwareRequest;

export interface VmDefinition extends VmRequest {
  /** The caller will fill the disks, so they need all their space at once. */
  readonly imports?: boolean;
}

export type VmPlan = VmPlanOf<VmChange>;

export interface MetadataRequest {
  /** Name or id. */
  readonly vm: string;
  readonly service: string;
  readonly key: string;
  /** Null removes the key. */
  readonly value: JsonValue;
  /** Set only if the key has this value now; null: only if it has none. */
  readonly expected?: JsonValue;
  /** Set only if the VM's namespace record has this revision. */
  readonly revision?: number;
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

export interface PolicyInfo {
  readonly name: string;
  readonly failuresToTolerate: number;
  readonly stripes: number;
  readonly thick: boolean;
  /** Null: devices of either class. */
  readonly deviceClass: DeviceClass | null;
  /** Number of hosts that an object of this policy needs. */
  readonly hostsNeeded: number;
  readonly isBuiltIn: boolean;
  /** Objects that are created without naming a policy get this one. */
  readonly isDefault: boolean;
}

/** Named storage policies. The content of a policy is copied into an object when the object is created, or is given the
 * policy. */
export interface Policies {
  list(): Promise<PolicyInfo[]>;
  /** Rejects with `unknown-object`. The name `default` stands for whichever policy is the default. */
  get(name: string): Promise<PolicyInfo>;
  /** Resolves when this host has it durably. Rejects with `name-in-use`, `bad-request`. */
  create(name: string, policy: StoragePolicy): Promise<PolicyInfo>;
  setDefault(name: string): Promise<PolicyInfo>;
  /** Removes a policy; objects created with it keep its content. Rejects with `bad-request` for a built-in policy, and
   * with `conflict` for the default. */
  remove(name: string): Promise<void>;
  /** Returns the policy that a name stands for now. Rejects with `bad-request`, naming `key`, the key of the
   * request. */
  resolve(key: string, policy: string | StoragePolicy | undefined): Promise<StoragePolicy>;
}

export interface DiskMoveRequest {
  /** `builtin`, the name of a storage, or the path of a file to create. */
  readonly to: string;
  readonly policy?: string;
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

export interface RecoveryRequest {
  /** Of the new VM. */
  readonly name: string;
  readonly acceptDataLoss: boolean;
  /** Absent: each disk keeps its policy. */
  readonly policy?: VmRequest['policy'];
}

export interface RecoveredVm {
  readonly vm: VmInfo;
  /** By their names in the original. */
  readonly disks: readonly SalvagedDisk[];
}

export interface VmRecoverer {
  survivors(nameOrId: string): Promise<VmSurvivors>;
  /** Rejects with `conflict` if `survivors` has a refusal, and with `bad-request` without consent. */
  recoverVm(nameOrId: string, request: RecoveryRequest, control?: Control): Promise<RecoveredVm>;
}

export interface Manager extends VmRecoverer {
  readonly policies: Policies;
  readonly storages: StorageAdmin;
  readonly upgrade: Upgrade;
  readonly consoles: Consoles;
  readonly ha: HaControl;
  readonly capacity: Capacity;
  readonly diskBalancing: DiskBalancing;
  readonly maintenance: Maintenance;
  readonly shutdown: Shutdown;
  readonly migrations: Migrations;
  /** These begin to change the disks of a VM that runs or is off. */
  addDisk(vm: string, request: DiskRequest, user: string | null): Promise<Task>;
  removeDisk(vm: string, disk: string, user: string | null): Promise<Task>;
  /** Like `addDisk`, with content from the caller. The VM must not run on another host. */
  importDisk(
    vm: string,
    request: DiskRequest,
    user: string | null,
  ): Promise<Omit<VmImport, 'writtenBytes'>>;
  /** Begins to move a disk of a VM to other storage. */
  moveDisk(vm: string, disk: string, request: DiskMoveRequest, user: string | null): Promise<Task>;
  /** Begins to grow a disk. The task's result is a `DiskResized`. */
  resizeDisk(vm: string, disk: string, change: SizeChange, user: string | null): Promise<Task>;
  /** Begins a full copy of a VM, template or snapshot. The task's result is a `CloneResult`. */
  cloneVm(source: string, request: CloneRequest, user: string | null): Promise<Task>;
  readonly monitoring: Monitoring;
  readonly webhooks: Pick<Webhooks, 'list' | 'create' | 'remove' | 'test'>;
  readonly why: Explainer;
  readonly stats: VmStats;
  readonly history: History;
  readonly snapshots: VmSnapshots;
  readonly backupSchedules: BackupSchedules;
  readonly repository: RepositoryAdmin;
  readonly tasks: Tasks;
  status(): ClusterStatus;
  hosts(): HostInfo[];
  /** Removes a host that does not answer from the cluster permanently: its votes and replicas move. Rejects with
   * `unknown-host`, with `conflict` while the host answers, and, unless forced, with `last-copy` if VMs or disks would
   * be lost with it. */
  removeHost(name: string, options?: { readonly force?: boolean }): Promise<void>;
  /** Gets a longer lease for the guests of this host, so that they run on for `forMs` without their daemon. */
  prepareRestart(forMs: number): Promise<RestartPreparation>;
  vms(): VmInfo[];
  /** Like `vms`, but other work runs in between. */
  listVms(): Promise<VmInfo[]>;
  /** By name or id; throws `unknown-vm`. */
  vm(nameOrId: string): VmDetail;
  /** Like `vm`, but answered by a host that reaches the VM's objects if this one does not. */
  showVm(nameOrId: string): Promise<VmDetail>;
  /** Returns the objects of one VM, or of all; with `problems` only those that are out of compliance with their
   * policies. */
  objects(which: { readonly vm?: string; readonly problems?: boolean }): ObjectInfo[];
  /** Resolves when this host's directory has caught up with the others'. A host that has just started may show objects
   * as healthy that have failed since. */
  caughtUp(): Promise<void>;
  /** Finds an object by id, or as `VM/LABEL`; throws `unknown-object`, `unknown-vm`. */
  object(name: string): ObjectInfo;
  createVm(request: VmRequest): Promise<VmInfo>;
  /** Begins to create a VM whose disks the caller fills. Resolves when they can be written. */
  importVm(request: VmRequest): Promise<VmImport>;
  /** Checks definitions, and says what it takes to make the VMs match them. Changes nothing. */
  planVms(definitions: readonly VmDefinition[]): Promise<VmPlan[]>;
  changeVm(nameOrId: string, change: VmChange, condition?: VmCondition): Promise<VmInfo>;
  /** Shuts the guest down and starts the VM again, so that pending changes take effect. */
  rebootVm(nameOrId: string): Promise<VmInfo>;
  /** Presses the reset button. */
  resetVm(nameOrId: string): Promise<VmInfo>;
  setCdromEjected(nameOrId: string, change: CdromChange, condition?: VmCondition): Promise<VmInfo>;
  /** Resolves when the guest's process runs. `on`: the host to start it on. */
  startVm(
    nameOrId: string,
    options: { readonly on?: HostId; readonly onlyIfSuspended?: boolean },
  ): Promise<VmInfo>;
  /** Returns the task that saves the guest's memory and powers the VM off. A start resumes it. */
  suspendVm(nameOrId: string, user: string | null): Promise<Task>;
  /** Asks the guest to shut down; kills it after a grace period, or at once with `force`, which also discards
   * the memory of a suspended VM. */
  stopVm(nameOrId: string, options: { readonly force: boolean }): Promise<VmInfo>;
  /** Gives an existing disk another policy, by name or by content. Resolves when the change is agreed on. The work that
   * it takes is done in the background, while the guest runs. */
  setDiskPolicy(
    nameOrId: string,
    disk: string,
    policy: string | StoragePolicy,
  ): Promise<ObjectInfo>;
  /** Sets whether the VM needs this disk to be started and to be accessible. */
  setRequired(
    nameOrId: string,
    disk: string,
    required: boolean,
    condition?: VmCondition,
  ): Promise<VmInfo>;
  /** Sets what the VM boots from, from its next start on: `disk`, or a boot image of the hosts. */
  setBoot(nameOrId: string, boot: Boot, condition?: VmCondition): Promise<VmInfo>;
  /** Returns the values of a key for the VMs named, or for all that are accessible. Throws `unknown-vm`. */
  metadata(service: string, key: string, vms?: readonly string[]): MetadataReply;
  /** Like `metadata`, but named VMs that this host does not reach are read by a host that does. */
  readMetadata(service: string, key: string, vms?: readonly string[]): Promise<MetadataReply>;
  /** Applies each change independently of the others. The outcomes are in the order of the requests. */
  setMetadata(changes: readonly MetadataRequest[]): Promise<MetadataOutcome[]>;
  /** Resolves with the task, on the host that runs the VM. Its result is a `CreatedBackup`. */
  createBackup(vm: string, request: BackupRequest, user: string | null): Promise<Task>;
  removeVm(nameOrId: string, condition?: VmCondition): Promise<void>;
  /** Serves a disk of a VM from this host. Rejects with `already-running` or `lock-held` if the VM is not powered
   * off. */
  serveDisk(nameOrId: string, request: DiskServiceRequest): Promise<DiskService>;
  /** Rebuilds VMs from the metadata of their RBD images. Each is recovered or refused on its own. */
  recoverFromStorage(
    storage: string,
    request: StorageRecoveryRequest,
    check: RequestCheck,
  ): Promise<StorageRecovery>;
  recoveries(): VmRecovery[];
  /** The last events that this host saw, oldest first. */
  events(): readonly ClusterEvent[];
  onEvent(listener: (event: ClusterEvent) => void): () => void;
}
