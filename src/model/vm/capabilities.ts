// What a host can offer to guests, what a VM requires of its host, and whether the two match.

import { type CpuOffer, type GuestCpu, unmetCpu } from '../cpu/cpu.ts';
import type { GuestNetwork, NetworkFault } from '../network/guest-networks.ts';
import {
  type ImagesByStorage,
  imageProblem,
  problemText,
  type StorageStates,
} from '../storage-problem.ts';

export type HostCapabilities = CpuOffer & {
  /** `kvm`, or `tcg` for emulation. Drivers without QEMU use other words. */
  readonly accelerator: string;
  /** Why the host emulates although it was not configured to; absent if it does not. */
  readonly fallbackReason?: string;
  /** Set if that reason is /dev/kvm. */
  readonly kvmDevice?: 'missing' | 'denied';
  readonly bridges: readonly string[];
  /** The bridges that have VLAN filtering on. */
  readonly vlanBridges: readonly string[];
  /** By the name of the bridge; 1500 if it is not listed. */
  readonly bridgeMtus?: Readonly<Record<string, number>>;
  /** Absent: it knows of none. */
  readonly networkFaults?: readonly NetworkFault[];
  /** Of the QEMU that is installed, such as `10.0.2`. Absent: unknown. */
  readonly qemuVersion?: string;
  /** Versioned q35 machine types. Empty if the host's guests are not virtual machines. */
  readonly machineTypes: readonly string[];
  /** The names of its boot images. Only for warnings. */
  readonly bootImages?: readonly string[];
  /** Its guests can open RBD images. QEMU needs the package `qemu-block-extra` for that. */
  readonly hasRbdDriver?: boolean;
  /** Its builds of OVMF; see `uefiBuilds`. */
  readonly firmwares?: readonly string[];
  /** swtpm is installed. */
  readonly hasTpm?: boolean;
  /** It can enforce address filters and firewalls: it has `nft`, and its kernel has nftables for bridges. */
  readonly hasPacketFilter?: boolean;
  /** By pool: the devices that its guests have or can get, less those that guests have for an optional request. */
  readonly poolDevices?: Readonly<Record<string, number>>;
  /** The huge pages that its guests have or can get; absent: none. */
  readonly hugepageBytes?: number;
};

export type Requirements = Partial<GuestCpu> & {
  readonly bridges?: readonly string[];
  readonly vlanBridges?: readonly string[];
  /** Only a preference: a host on which they are faulty comes last. */
  readonly networks?: readonly GuestNetwork[];
  /** The least MTU that these bridges must have. */
  readonly bridgeMtus?: Readonly<Record<string, number>>;
  readonly machineType?: string;
  readonly firmware?: string;
  readonly tpm?: boolean;
  /** A card has an address filter or a firewall. */
  readonly packetFilter?: boolean;
  /** The `needs` of the VM's record: features that the host's build must know. */
  readonly needs?: readonly string[];
  /** Its RBD images, all of which the host must be able to use. */
  readonly images?: ImagesByStorage;
  /** The backup repository of its live restore. */
  readonly repository?: string;
};

/** What a host announces to the others. */
export type Offer = HostCapabilities & {
  /** The `needs` that its build knows. */
  readonly features: readonly string[];
  /** What its probes of the storages have found. Absent: there are none. */
  readonly storages?: StorageStates;
  /** Why it cannot read these repositories of live restores. */
  readonly unreachableRepositories?: Readonly<Record<string, string>>;
};

export function repositoryProblem(
  unreachable: Offer['unreachableRepositories'],
  repository: string | undefined,
): string | null {
  return Object.entries(unreachable ?? {}).find(([name]) => name === repository)?.[1] ?? null;
}

/** The protection states of older releases have no `networks`, and do not say which VLANs a VM uses. */
export function requiredNetworks(requires: Requirements | undefined): readonly GuestNetwork[] {
  return requires?.networks ?? requires?.bridges?.map((bridge) => ({ bridge, vlan: 0 })) ?? [];
}

/** Returns what the host lacks, such as `bridge br0`; null if it can run the VM. A host that has announced nothing
 * offers nothing. */
export function unmetRequirement(
  requires: Requirements | undefined,
  offer: Offer | undefined,
): string | null {
  if (requires === undefined) return null;
  const { bridges, vlanBridges, machineType, needs } = requires;
  const checks: [string, readonly string[] | string | undefined, readonly string[] | undefined][] =
    [
      ['support for', needs, offer?.features],
      ['bridge', bridges, offer?.bridges],
      ['VLAN filtering on bridge', vlanBridges, offer?.vlanBridges],
      ['machine type', machineType, offer?.machineTypes],
    ];
  for (const [what, wanted = [], offered = []] of checks) {
    const missing = [wanted].flat().find((one) => !offered.includes(one));
    if (missing !== undefined) return `${what} ${missing}`;
  }
  const ofCpu = unmetCpu(requires, offer);
  if (ofCpu !== null) return ofCpu;
  if (requires.firmware !== undefined && offer?.firmwares?.includes(requires.firmware) !== true) {
    const source = requires.firmware.includes('2m') ? "Debian 12's package ovmf" : 'package ovmf';
    return `firmware ${requires.firmware} (${source})`;
  }
  if (requires.tpm === true && offer?.hasTpm !== true) return 'TPM emulator (package swtpm)';
  if (requires.packetFilter === true && offer?.hasPacketFilter !== true) {
    return 'packet filter (package nftables, and its kernel support for bridges)';
  }
  for (const [bridge, mtu] of Object.entries(requires.bridgeMtus ?? {})) {
    if (mtu > (offer?.bridgeMtus?.[bridge] ?? 1500)) return `MTU of ${mtu} on bridge ${bridge}`;
  }
  if (requires.repository && repositoryProblem(offer?.unreachableRepositories, requires.repository))
    return `access to the backup repository ${requires.repository}`;
  const found = imageProblem(requires.images, offer?.storages);
  return found === null
    ? null
    : `access to storage ${found.storage}: ${problemText(found.problem)}`;
}

/** Says which hosts lack what, such as `h2, h3 have no bridge br0`; null if none lacks anything. */
export function unmetText(
  requires: Requirements | undefined,
  hosts: readonly { readonly host: string; readonly offer?: Offer | undefined }[],
): string | null {
  const lacking = new Map<string, string[]>();
  for (const { host, offer } of hosts) {
    const unmet = unmetRequirement(requires, offer);
    if (unmet !== null) lacking.set(unmet, [...(lacking.get(unmet) ?? []), host]);
  }
  const parts = [...lacking].map(
    ([unmet, names]) => `${names.join(', ')} ${names.length === 1 ? 'has' : 'have'} no ${unmet}`,
  );
  return parts.length === 0 ? null : parts.join('; ');
}
