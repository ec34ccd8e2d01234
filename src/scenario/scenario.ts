// The type of a parsed scenario: a cluster, its VMs, timed steps, and checks. All defaults are filled in and all units
// resolved to milliseconds, bytes and fractions. The same scenario runs in the simulator and in the lab.

import type { DeviceClass } from '../model/device.ts';
import type { WaitReason } from '../model/ha/recovery.ts';
import type { HostKind } from '../model/host.ts';
import type { StoragePolicy } from '../model/policy.ts';
import { type HaRules, type HostAffinity, type RestartPriority, rulesOf } from '../model/vm/vm.ts';
import type { CephStep } from './ceph/step-kinds.ts';
import type { OperationStep, RequestKind } from './operations/step-kinds.ts';

export interface Scenario {
  readonly name: string;
  readonly seed: number;
  /** What the product lacks for the checks to pass; null: nothing. */
  readonly pending: string | null;
  readonly durationMs: number;
  readonly cluster: ScenarioCluster;
  readonly strategies: Strategies;
  /** With `count` expanded: `web` with a count of 2 is `web-1` and `web-2` here. */
  readonly vms: readonly ScenarioVm[];
  /** Ordered by time; steps of the same time are in the order of the file. */
  readonly steps: readonly Step[];
  readonly expect: readonly Check[];
}

export interface ScenarioHost {
  readonly name: string;
  readonly kind: HostKind;
  readonly cpus: number;
  readonly memoryBytes: number;
  /** Size of the main device. */
  readonly diskBytes: number;
  readonly site: string | null;
  /** Threads for disk I/O. Absent: the control thread does it. */
  readonly workers?: number;
  /** Class of the main device; absent: the default. */
  readonly diskClass?: DeviceClass;
  /** Devices beside the main one. */
  readonly devices?: readonly ScenarioDevice[];
}

export interface ScenarioDevice {
  readonly name: string;
  readonly class: DeviceClass;
  readonly diskBytes: number;
}

export type Network = 'storage' | 'ha';

export interface ScenarioCluster {
  readonly hosts: readonly ScenarioHost[];
  readonly networks: 'separate' | 'shared';
  /** Options of the product in milliseconds, by the name in `timings` without its `Ms`. */
  readonly options: Readonly<Record<string, number>>;
  /** How much faster each host's clock runs, as a fraction; negative: slower. */
  readonly drift: Readonly<Record<string, number>>;
  /** Probability that a frame is lost, per network. */
  readonly loss: Readonly<Record<Network, number>>;
  /** `ceph` adds the cluster that `scenarioCeph` describes. */
  readonly backend: 'builtin' | 'ceph';
  readonly guest: 'qemu' | 'process';
}

/** How the cluster does its work. The first value of each is the product's own way. */
export interface Strategies {
  readonly protection:
    | 'namespace-metadata'
    | 'central-file'
    | 'per-vm-file'
    | 'witness-file'
    | 'segmented-file';
  readonly failover: 'accessibility-aware' | 'conventional';
  readonly coordination: 'master' | 'peers';
  readonly access: 'query' | 'publish' | 'trial';
  readonly notify: 'vm' | 'object' | 'interval';
  readonly accessible: 'all' | 'namespace-only';
}

export const productStrategies: Strategies = {
  protection: 'namespace-metadata',
  failover: 'accessibility-aware',
  coordination: 'master',
  access: 'query',
  notify: 'vm',
  accessible: 'all',
};

export interface ScenarioVm {
  readonly name: string;
  /** The host on which it runs at time 0; null: the VMs are spread. */
  readonly on: string | null;
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly disksBytes: readonly number[];
  readonly policy: StoragePolicy;
  /** The policies of the disks that have their own, by `disk0`, ... */
  readonly diskPolicies?: Readonly<Record<string, StoragePolicy>>;
  /** Hosts of each of its objects: those with data first, then those that only vote; null: the product places them. */
  readonly components: readonly string[] | null;
  /** Hosts of single objects, by `namespace`, `disk0`, ...; these take precedence over `components`. */
  readonly objects: Readonly<Record<string, readonly string[]>>;
  /** Objects that must be accessible for the VM to be; null: all. */
  readonly required: readonly string[] | null;
  readonly storage: 'object' | 'shared';
  /** The disks that are on Ceph instead of the object store, by `disk0`, ...; absent: none. */
  readonly cephDisks?: readonly string[];
  readonly protected: boolean;
  readonly priority: RestartPriority;
  /** Names of the VMs that must run first (with `count` expanded). */
  readonly after: readonly string[];
  readonly separate: NonNullable<HaRules['separate']> | null;
  readonly separateRequired?: true;
  readonly together?: string;
  readonly maxRestarts?: number;
  readonly readyWhen: NonNullable<HaRules['readyWhen']> | null;
  readonly affinity: HostAffinity | null;
  readonly isolationResponse: NonNullable<HaRules['isolationResponse']> | null;
  readonly whenHung: NonNullable<HaRules['whenHung']> | null;
  readonly powered: boolean;
}

export type NetworkChoice = Network | 'both';

/** `atMs` counts from time 0, when all VMs that are powered on run and are protected. */
export type Step = { readonly atMs: number } & StepKind;

export type StepKind =
  | {
      readonly kind: 'partition';
      readonly network: NetworkChoice;
      readonly groups: readonly (readonly string[])[];
    }
  | {
      readonly kind: 'block';
      readonly network: NetworkChoice;
      readonly from: string;
      readonly to: string;
    }
  | { readonly kind: 'isolate'; readonly host: string; readonly network: NetworkChoice }
  | { readonly kind: 'dropLargeFrames'; readonly host: string; readonly network: NetworkChoice }
  | { readonly kind: 'heal'; readonly network: NetworkChoice }
  | { readonly kind: 'crash'; readonly host: string }
  | { readonly kind: 'boot'; readonly host: string }
  | { readonly kind: 'stopDaemon'; readonly host: string }
  | { readonly kind: 'startDaemon'; readonly host: string }
  | { readonly kind: 'restartDaemon'; readonly host: string }
  | { readonly kind: 'prepareRestart'; readonly host: string; readonly forMs: number }
  /** Removes the host from the cluster permanently; `via`: the host that is asked. */
  | { readonly kind: 'removeHost'; readonly host: string; readonly via: string | null }
  | {
      readonly kind: 'freeze';
      readonly host: string;
      readonly forMs: number;
      /** The control thread or the I/O worker that stalls alone. Absent: the whole daemon does. */
      readonly thread?: 'control' | number;
    }
  /** Stalls the daemon, the guards and the guests. The guests resume first, before their guards can pause them. */
  | { readonly kind: 'freezeHost'; readonly host: string; readonly forMs: number }
  | { readonly kind: 'killGuest'; readonly vm: string }
  | { readonly kind: 'hangGuest'; readonly vm: string }
  | { readonly kind: 'powerOff'; readonly vm: string; readonly via: string | null }
  | { readonly kind: 'powerOn'; readonly vm: string; readonly via: string | null }
  | { readonly kind: 'removeVm'; readonly vm: string; readonly via: string | null }
  /** Makes the VM as it was made at the beginning, with empty disks. */
  | { readonly kind: 'createVm'; readonly vm: string; readonly via: string | null }
  | {
      readonly kind: 'setPolicy';
      readonly vm: string;
      readonly disk: string;
      readonly policy: StoragePolicy;
      readonly via: string | null;
    }
  /** Serves a disk of a VM that is off, and uses it for `forMs` as a guest would. */
  | {
      readonly kind: 'serveDisk';
      readonly vm: string;
      readonly disk: string;
      readonly forMs: number;
      readonly via: string | null;
    }
  | ({ readonly kind: 'failDisk' } & OnDevice)
  | ({ readonly kind: 'repairDisk' } & OnDevice)
  | ({ readonly kind: 'slowDisk'; readonly byMs: number } & OnDevice)
  | ({ readonly kind: 'flakyDisk'; readonly errorShare: number } & OnDevice)
  | ({ readonly kind: 'corruptDisk'; readonly blocks: number } & OnDevice)
  | ({ readonly kind: 'fillDisk' } & OnDevice)
  | ({ readonly kind: 'freeDisk' } & OnDevice)
  | ({ readonly kind: 'imageDisk' } & OnDevice)
  | ({ readonly kind: 'restoreDisk'; readonly of: string } & OnDevice)
  | { readonly kind: 'pullDisk'; readonly host: string; readonly device: string }
  | { readonly kind: 'plugDisk'; readonly host: string; readonly device: string }
  | OperationStep
  | CephStep;

/** Without the name of a device, the step affects the main one. */
interface OnDevice {
  readonly host: string;
  readonly device?: string;
}

export type VmStateName = 'running' | 'off' | 'waiting' | 'paused';

/** `vms`: the names that match the pattern in the file; `text`: the check as people read it. */
export type Check = { readonly text: string } & CheckKind;

export type CheckKind =
  | {
      readonly kind: 'state';
      readonly atMs: number;
      readonly vms: readonly string[];
      readonly state: VmStateName;
      readonly on: readonly string[] | null;
      readonly for: WaitReason | null;
    }
  | {
      readonly kind: 'never';
      readonly fromMs: number;
      readonly toMs: number;
      readonly vms: readonly string[];
      readonly state: VmStateName;
    }
  | {
      readonly kind: 'masters';
      readonly atMs: number;
      readonly groups: readonly (readonly string[])[];
    }
  | { readonly kind: 'protected'; readonly atMs: number; readonly vms: readonly string[] }
  | {
      readonly kind: 'apart' | 'together';
      readonly atMs: number;
      readonly patterns: readonly string[];
      readonly vms: readonly string[];
    }
  /** Each step of this kind and time gets an error, whose message contains `reason`. */
  | {
      readonly kind: 'refused';
      readonly stepAtMs: number;
      readonly step: RequestKind;
      readonly reason: string | null;
    }
  | { readonly kind: 'restartedWithin'; readonly vms: readonly string[]; readonly withinMs: number }
  | {
      readonly kind: 'counter';
      readonly counter: string;
      readonly min: number | null;
      readonly max: number | null;
    };

/** The counters that a result carries and a check may name. */
export const counterNames = [
  'restartAttempts',
  'restartAttemptsFailed',
  'metadataSets',
  'metadataSetsRefused',
  'metadataGets',
  'elections',
  'pauses',
  'resumes',
  'migrations',
  'migrationsFailed',
] as const;

export type CounterName = (typeof counterNames)[number];

/** The result of one run, as `--json` prints it. Times are milliseconds from time 0. */
export interface ScenarioResult {
  readonly name: string;
  readonly ok: boolean;
  readonly executor: 'sim' | 'lab';
  readonly seed: number;
  readonly simulatedMs: number;
  readonly wallMs: number;
  readonly checks: readonly CheckResult[];
  readonly invariants: readonly { readonly name: string; readonly violations: number }[];
  readonly counters: Readonly<Record<CounterName, number>>;
  readonly recoveries: readonly RecoveryResult[];
}

export interface CheckResult {
  readonly check: string;
  readonly ok: boolean;
  /** What was seen. */
  readonly saw: string;
  /** What the scenario lacks. The scenario is pending and this check failed: it counts neither as passed nor as
   * failed. */
  readonly pending?: string;
}

export interface RecoveryResult {
  readonly vm: string;
  readonly from: string | null;
  readonly to: string | null;
  readonly failedAtMs: number;
  readonly detectedAtMs: number | null;
  readonly lockFreeAtMs: number | null;
  readonly accessibleAtMs: number | null;
  readonly placedAtMs: number | null;
  readonly startedAtMs: number | null;
  readonly guestReadyAtMs: number | null;
}

/** The rules that HA follows for the VM, in the form in which a request to make the VM has them. */
export function haRulesOf(vm: ScenarioVm): HaRules {
  const { priority, after, separate, readyWhen, affinity, isolationResponse, whenHung } = vm;
  const { separateRequired, together, maxRestarts } = vm;
  return rulesOf({
    priority,
    ...(after.length === 0 ? {} : { after }),
    ...(separate === null ? {} : { separate }),
    ...(separateRequired === undefined ? {} : { separateRequired }),
    ...(together === undefined ? {} : { together }),
    ...(maxRestarts === undefined ? {} : { maxRestarts }),
    ...(readyWhen === null ? {} : { readyWhen }),
    ...(affinity === null ? {} : { affinity }),
    ...(isolationResponse === null ? {} : { isolationResponse }),
    ...(whenHung === null ? {} : { whenHung }),
  });
}

/** The disks of a VM on the object store, as a request to create it has them. */
export function objectDisksOf({ disksBytes, diskPolicies, required }: ScenarioVm) {
  return disksBytes.map((sizeBytes, index) => {
    const policy = diskPolicies?.[`disk${index}`];
    return {
      sizeBytes,
      ...(policy === undefined ? {} : { policy }),
      ...(required === null || required.includes(`disk${index}`) ? {} : { required: false }),
    };
  });
}
