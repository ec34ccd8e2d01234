// What a host has found out about the networks of its guests. It is part of the host's offer, and is advice for
// placement and for operators; no safety rule reads it.

import { isPrivateBridge, tunnelPort } from './private-networks.ts';
import { namedVlans } from './vlan-ranges.ts';

/** `down`: the bridge is switched off or gone. `no-uplink`: none of its uplinks has a carrier. `unheard`: the links are
 * up, but the probes of the other hosts do not arrive. `firewall`: the host's own firewall drops bridged traffic. `mtu`:
 * large packets are lost. */
export const networkFaultCauses = ['down', 'no-uplink', 'unheard', 'firewall', 'mtu'] as const;
export type NetworkFaultCause = (typeof networkFaultCauses)[number];

export interface NetworkFault {
  readonly bridge: string;
  /** Only this VLAN is affected, or with 0 only the cards without a VLAN. Absent: the whole bridge is. */
  readonly vlan?: number;
  readonly cause: NetworkFaultCause;
  /** With `firewall`: the other version passes. */
  readonly ipVersion?: 4 | 6;
  /** With `mtu`: only cards with at least this MTU are affected. */
  readonly mtu?: number;
  /** The fault may as well be at the other end of the host's probes, so no VM is migrated for it. */
  readonly isUnlocated?: boolean;
}

export const defaultMtu = 1500;
/** On one bridge. It bounds the frames of a round of probes. */
export const maxProbedMtus = 4;

/** A fault can take these from a card one by one. So one that all hosts have does not hide another. */
const networkParts = [4, 6, 'large packets'] as const;

/** What a card is attached to. `vlan` is 0 for a card without a VLAN. */
export type GuestNetwork = {
  readonly bridge: string;
  readonly vlan: number;
  readonly mtu?: number;
  /** Absent: all of its traffic. */
  readonly part?: (typeof networkParts)[number];
};

/** A network on which a host's probes pass; with `mtu`, those of that size. `atMs` is on the host's monotonic clock. */
export type GuestContact = Omit<GuestNetwork, 'part'> & { readonly atMs: number };

/** A host's offer, or its capabilities in a reply. */
type Announced = { readonly networkFaults?: readonly NetworkFault[] } | null | undefined;

type Card = Partial<GuestNetwork> & { readonly vlans?: readonly string[] };

/** Keeps one trunk from crowding the other cards out of the probes. */
const maxProbedTrunkVlans = 32;

/** The VLANs in which the card's network is probed, with 0 for the untagged one. */
export function probedVlans({ vlan, vlans }: Card): number[] {
  if (vlans === undefined) return [vlan ?? 0];
  const tagged = vlans.flatMap(namedVlans).slice(0, maxProbedTrunkVlans);
  return vlan === undefined ? tagged : [vlan, ...tagged];
}

/** The networks of these cards, each once, with the largest MTU. */
export function networksOf(nics: readonly object[] = []): GuestNetwork[] {
  const networks = new Map<string, GuestNetwork>();
  for (const card of nics as readonly Card[]) {
    const { bridge, mtu, vlans = [] } = card;
    if (bridge === undefined) continue;
    const probed = probedVlans(card);
    // The faults of the whole bridge also concern a trunk without probes. Its first VLAN stands for it.
    for (const vlan of probed.length > 0 ? probed : [Number.parseInt(vlans[0] ?? '0', 10)]) {
      const known = networks.get(`${bridge}/${vlan}`);
      if (known === undefined || (mtu ?? defaultMtu) > (known.mtu ?? defaultMtu))
        networks.set(`${bridge}/${vlan}`, { bridge, vlan, ...(mtu !== undefined && { mtu }) });
    }
  }
  return [...networks.values()];
}

/** One that is a part already stays the same object. */
export function partsOf(networks: readonly GuestNetwork[]): GuestNetwork[] {
  return networks.flatMap((it) => (it.part ? it : networkParts.map((part) => ({ ...it, part }))));
}

/** Whether the bridge still forwards frames, and so may have another fault besides. */
export function isPartial({ cause }: NetworkFault): boolean {
  return cause === 'firewall' || cause === 'mtu';
}

export function concerns(fault: NetworkFault, network: GuestNetwork): boolean {
  const { bridge, vlan, mtu = defaultMtu, part } = network;
  if (fault.bridge !== bridge || (fault.vlan ?? vlan) !== vlan) return false;
  const lost = fault.mtu === undefined ? fault.ipVersion : 'large packets';
  return mtu >= (fault.mtu ?? 0) && (lost === undefined || part === undefined || lost === part);
}

/** The faults of a host that cut off one of these networks. */
export function faultsOn(host: Announced, networks: readonly GuestNetwork[]): NetworkFault[] {
  return (host?.networkFaults ?? []).filter((fault) => networks.some((it) => concerns(fault, it)));
}

/** The parts of these networks that are cut off on a host. */
export function cutOff(host: Announced, networks: readonly GuestNetwork[] = []): GuestNetwork[] {
  const faults = host?.networkFaults;
  return faults === undefined
    ? []
    : partsOf(networks).filter((it) => faults.some((one) => concerns(one, it)));
}

/** Tells the faults of one host apart. */
export function faultKey(fault: NetworkFault): string {
  return `${networkText(fault)}${isPartial(fault) ? ` (${fault.cause})` : ''}`;
}

/** Such as `VLAN 20 of bridge br0`. */
export function networkText({ bridge, vlan }: Pick<NetworkFault, 'bridge' | 'vlan'>): string {
  if (vlan === undefined) return `bridge ${bridge}`;
  return `${vlan === 0 ? 'the untagged network' : `VLAN ${vlan}`} of bridge ${bridge}`;
}

/** Such as `has lost its uplink`. */
export function causeText({ cause, ipVersion, mtu }: NetworkFault): string {
  const texts: Readonly<Record<NetworkFaultCause, string>> = {
    down: 'is down',
    'no-uplink': 'has lost its uplink',
    unheard: 'does not reach the other hosts',
    firewall: `loses its ${ipVersion ? `IPv${ipVersion}` : 'IP'} traffic in the host's firewall`,
    mtu: `loses packets of ${mtu} bytes or more`,
  };
  return texts[cause] ?? 'does not work';
}

/** Such as `bridge br0 on h2 has lost its uplink`. */
export function faultText(fault: NetworkFault, host?: string): string {
  return `${networkText(fault)}${host === undefined ? '' : ` on ${host}`} ${causeText(fault)}`;
}

/** What to do about the fault, as a sentence without its full stop. */
export function faultRemedy({ bridge, vlan, cause }: NetworkFault, host: string): string {
  if (isPrivateBridge(bridge) && cause !== 'firewall')
    return `Let UDP port ${tunnelPort} and IP fragments pass between the storage addresses of ${host} and the other hosts; \`holdfast private-network show ${bridge}\` has each host's state`;
  if (cause === 'down') return `Create bridge ${bridge} on ${host}, or set it up`;
  if (cause === 'firewall')
    return `Accept traffic from ${bridge} to ${bridge} in the firewall on ${host}; \`holdfast doctor\` there prints the command`;
  if (cause === 'mtu')
    return `Raise the MTU of ${bridge}, its uplink and their switch port on ${host}, or give the VMs' cards a lower \`mtu\``;
  if (cause === 'unheard' && vlan)
    return `Allow VLAN ${vlan} on the uplink of ${bridge} on ${host}, and on its switch port`;
  return `Check the cable and the switch port of the uplink of ${bridge} on ${host}`;
}

/** The same for a fault that all hosts have. */
export function sharedRemedy(fault: NetworkFault | undefined): string {
  return fault !== undefined && (isPartial(fault) || isPrivateBridge(fault.bridge))
    ? faultRemedy(fault, 'each host')
    : 'Check the power and the configuration of the switch';
}
