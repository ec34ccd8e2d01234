// What users ask of the manager.

import type { JsonValue } from '../model/json.ts';
import type { StoragePolicy } from '../model/policy.ts';
import type { StandbyMark } from '../model/standby/standby.ts';
import type { CloudInit, CloudInitChange } from '../model/vm/cloud-init.ts';
import type { DiskSettings } from '../model/vm/disk-settings.ts';
import type { DiskFormat } from '../model/vm/path-disk.ts';
import type { SettingsChange, SettingsRequest } from '../model/vm/settings/values.ts';
import type { BootDevice, HaRules, Idempotency, VmSpec } from '../model/vm/vm.ts';
import type { VmPlacement } from '../storage/api/storage.ts';
import type { VmPlanOf } from './apply/vm-plan.ts';
import type { DeviceLayout } from './clone/layout.ts';
import type { FirmwareChange, FirmwareRequest } from './firmware/request.ts';
import type { TemporaryMark } from './temporary/mark.ts';
import type { DiskSettingsChanges } from './vm/devices/machine.ts';
import type { HardwareRequest } from './vm/hardware.ts';
import type { NicChanges, NicRequest } from './vm/nics.ts';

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
  /** The content of a new disk: `image:NAME` or a URL. */
  readonly from?: string;
}

/** The size of an ISO image that the caller writes, or where the host gets one. */
export type IsoRequest = Pick<DiskRequest, 'sizeBytes' | 'from'>;

/** The VM that a user asks for, and where to place its objects. Names of policies are resolved against the cluster's
 * policies. */
export interface VmRequest
  extends VmPlacement,
    SettingsRequest,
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
  readonly nics?: readonly NicRequest[];
  readonly cdrom?: IsoRequest;
  readonly cdrom2?: IsoRequest;
  readonly bootOrder?: readonly BootDevice[];
  readonly cloudInit?: CloudInit;
  /** Accept placement rules that contradict those of other VMs. */
  readonly skipRuleCheck?: boolean;
  /** If a VM was created with this key, the result is that VM. */
  readonly idempotency?: Idempotency;
  /** For a copy of another VM. */
  readonly layout?: DeviceLayout;
  /** For a copy that goes with its task. */
  readonly temporary?: TemporaryMark;
  /** For a standby VM. */
  readonly follows?: StandbyMark;
  /** For a VM that is restored in place of its original: the first VM of their lineage. */
  readonly origin?: string;
}

type Settable = Pick<VmSpec, 'name' | 'cpus' | 'memoryBytes' | 'boot' | 'protected' | 'priority'>;
type Removable = Omit<HaRules, 'priority'> & Pick<VmSpec, 'bootOrder'>;

/** Absent fields stay as they are; null removes a setting. */
export type VmChange = Partial<Settable> & {
  readonly [Key in keyof Removable]?: NonNullable<Removable[Key]> | null;
} & Pick<VmRequest, 'skipRuleCheck'> &
  NicChanges &
  SettingsChange &
  FirmwareChange & {
    readonly cloudInit?: CloudInitChange;
    readonly newGeneration?: boolean;
    readonly addTags?: readonly string[];
    readonly removeTags?: readonly string[];
    readonly disks?: DiskSettingsChanges;
  } & HardwareRequest;

export interface VmDefinition extends VmRequest {
  /** The caller will fill the disks. */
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
