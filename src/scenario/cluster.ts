// The cluster and the VMs of a scenario.

import type { DeviceClass } from '../model/device.ts';
import type { HostKind } from '../model/host.ts';
import type { GuestNetwork } from '../model/network/guest-networks.ts';
import type { DeviceBus } from '../model/passthrough/host-device.ts';
import type { DeviceSettings } from '../model/passthrough/requests.ts';
import type { StoragePolicy } from '../model/policy.ts';
import type { Reserve } from '../model/settings/settings.ts';
import { type HaRules, type HostAffinity, type RestartPriority, rulesOf } from '../model/vm/vm.ts';
import { present } from './values.ts';

export interface ScenarioHost {
  readonly name: string;
  readonly kind: HostKind;
  readonly cpus: number;
  readonly memoryBytes: number;
  /** Size of the main device. */
  readonly diskBytes: number;
  readonly site: string | null;
  /** With one, a VM also takes QEMU's own memory of the host. */
  readonly accelerator?: 'kvm' | 'tcg';
  /** Threads for disk I/O. Absent: the control thread does it. */
  readonly workers?: number;
  /** A disk moves to another worker this often, whatever the load. */
  readonly workerMovesMs?: number;
  /** Class of the main device; absent: the default. */
  readonly diskClass?: DeviceClass;
  /** Devices beside the main one. */
  readonly devices?: readonly ScenarioDevice[];
  /** How many PCI or USB devices it has in each pool. */
  readonly poolDevices?: Readonly<Record<string, number>>;
}

/** What a pool's devices are. A `nic` stands for any PCI device that can reach the outside, a `gpu` for the others. */
export const poolKinds = ['gpu', 'nic', 'usb'] as const;
export type PoolKind = (typeof poolKinds)[number];

export const busOfKind = (kind: PoolKind): DeviceBus => (kind === 'usb' ? 'usb' : 'pci');

export interface ScenarioDevice {
  readonly name: string;
  readonly class: DeviceClass;
  readonly diskBytes: number;
}

export type Network = 'storage' | 'ha';

/** How much a simulated guest does with its disks. */
export interface ScenarioWorkload {
  /** Pause between two rounds; each round writes one block. */
  readonly intervalMs: number;
  /** Blocks of each disk that the guest uses, spread over the disk; 0: it leaves its disks alone. */
  readonly blocks: number;
  /** The first boot writes each block once, without pauses. After that only so many are written, and the others stay cold. */
  readonly hotBlocks?: number;
  /** The guest goes on after a read has failed. */
  readonly ignoresReadErrors?: boolean;
  /** See `Probe.forcesRings`. */
  readonly forcesRings?: boolean;
  /** See `Probe.forcesQcow2`. */
  readonly forcesQcow2?: boolean;
}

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
  /** The device pools, by name. */
  readonly pools?: Readonly<Record<string, PoolKind>>;
  /** The HA master at time 0; absent: the winner of the first election. */
  readonly master?: string;
  /** Automatic balancing of VMs is on. */
  readonly balance?: true;
  /** Storage traffic takes the HA network when its own path fails. */
  readonly secondPath?: true;
  /** The hosts' keepers work. Otherwise the other hosts treat a silent daemon like a dead host. */
  readonly keepers?: true;
  /** Thin disks may be larger than the free space of their devices. */
  readonly overcommit?: true;
  /** Votes do not retreat from absent hosts. */
  readonly voteRetreat?: false;
  /** The VMs gather there when the link to it is lost. */
  readonly preferredSite?: string;
  /** Admission control. It begins at time 0, so the VMs that run then may break the reserve. */
  readonly admission?: Reserve;
  /** Disks get no partial replicas. */
  readonly partialReplicas?: false;
  readonly workload?: ScenarioWorkload;
}

/** What `backend: ceph` adds. The simulator's model and the lab's real cluster have this same shape.
 * Ceph has a network of its own: faults of the storage and HA networks do not affect it. */
export const scenarioCeph = {
  /** The name under which Holdfast knows it. */
  storage: 'ceph',
  pool: 'vms',
  /** Numbered from 0. */
  osds: 3,
  size: 3,
  minSize: 2,
} as const;

export interface ScenarioVm extends DeviceSettings {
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
  /** The kind of its shared storage; absent: a SAN. A VM on objects that has one gets one more disk there. */
  readonly mount?: (typeof mounts)[number];
  readonly unfenced?: true;
  /** The disks that are on Ceph instead of the object store, by `disk0`, ...; absent: none. */
  readonly cephDisks?: readonly string[];
  readonly protected: boolean;
  readonly priority: RestartPriority;
  /** Names of the VMs that must run first (with `count` expanded). */
  readonly after: readonly string[];
  readonly separate: NonNullable<HaRules['separate']> | null;
  readonly separateRequired?: true;
  readonly separateBy?: 'host' | 'site';
  readonly together?: string;
  /** The hosts that have what it requires, such as a bridge or a CPU model; absent: all. */
  readonly suitableHosts?: readonly string[];
  /** It has a card on each. All hosts have their bridges. */
  readonly networks?: readonly GuestNetwork[];
  readonly whenNetworkFails?: 'migrate' | 'stay';
  readonly maxRestarts?: number;
  readonly readyWhen: NonNullable<HaRules['readyWhen']> | null;
  readonly affinity: HostAffinity | null;
  readonly isolationResponse: NonNullable<HaRules['isolationResponse']> | null;
  readonly whenHung: NonNullable<HaRules['whenHung']> | null;
  readonly powered: boolean;
}

export type NetworkChoice = Network | 'both';

/** The two ends of a link between sites. */
export type SitePair = readonly [string, string];

/** Each direction between a host at one of the sites and a host at the other. */
export function directionsBetween<Name extends string>(
  hosts: readonly { readonly name: Name; readonly site?: string | null }[],
  sites: SitePair,
): [from: Name, to: Name][] {
  const ends = hosts.filter(({ site }) => site != null && sites.includes(site));
  return ends.flatMap((from) =>
    ends.flatMap((to): [Name, Name][] => (from.site === to.site ? [] : [[from.name, to.name]])),
  );
}

/** The rules that HA follows for the VM, in the form in which a request to make the VM has them. */
function haRulesOf(vm: ScenarioVm): HaRules {
  const { priority, after, ...others } = vm;
  return rulesOf({ priority, ...(after.length > 0 && { after }), ...present(others) });
}

/** A request to create the VM, without its disks and the hosts of its objects. */
export function basicRequestOf(vm: ScenarioVm) {
  const { name, cpus, memoryBytes } = vm;
  return { name, cpus, memoryBytes, protected: vm.protected, ...haRulesOf(vm) };
}

export function isOnlyOnCeph({ cephDisks, disksBytes }: ScenarioVm): boolean {
  return cephDisks?.length === disksBytes.length;
}

/** The disks and the policy of a VM that is not on shared storage, as a request to create it has them. */
export function ownDisksOf(vm: ScenarioVm) {
  const disks = vm.disksBytes.map((sizeBytes, index) => {
    const name = `disk${index}`;
    if (vm.cephDisks?.includes(name) === true) return { sizeBytes, storage: scenarioCeph.storage };
    const policy = vm.diskPolicies?.[name];
    return {
      sizeBytes,
      ...(policy === undefined ? {} : { policy }),
      ...(vm.required === null || vm.required.includes(name) ? {} : { required: false }),
    };
  });
  return isOnlyOnCeph(vm) ? { disks } : { disks, policy: vm.policy };
}

export const mounts = ['san', 'nfs3', 'nfs4'] as const;
