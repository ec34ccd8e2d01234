// Network cards of a VM. A card is attached to a bridge, which has the same name on every host, or to QEMU's user-mode
// network, which needs no privileges.

import type { CardSecurity } from '../network/card-security.ts';
import { vlanRanges } from '../network/vlan-ranges.ts';
import type { Labelled } from './device-labels/labels.ts';

export const nicModels = ['virtio', 'e1000e'] as const;
export type NicModel = (typeof nicModels)[number];

export const maxNics = 8;
export const maxNicQueues = 16;
export const maxTrunkRanges = 64;

export const nicNames: readonly string[] = Array.from({ length: maxNics }, (_, i) => `nic${i}`);

/** A port of the host that leads to a port of the guest. */
export interface PortForward {
  readonly protocol: 'tcp' | 'udp';
  /** IPv4 address of the host to listen on. */
  readonly hostAddress: string;
  readonly hostPort: number;
  readonly guestPort: number;
}

interface NicBase extends Labelled {
  /** `nic0`, `nic1`, ... */
  readonly name: string;
  /** Lower case, with colons. */
  readonly mac: string;
  readonly model: NicModel;
  readonly mtu?: number;
  /** The card is put where Linux gives it this name, such as `ens192`. */
  readonly guestName?: string;
}

export interface BridgeNic extends NicBase, CardSecurity {
  readonly bridge: string;
  /** The name of the private network whose bridge that is. Only shown. */
  readonly privateNetwork?: string;
  /** The card is an untagged port of this VLAN. The bridge must have VLAN filtering on. */
  readonly vlan?: number;
  /** The card is a trunk: it carries these VLANs with their tags, and no untagged network but `vlan`. Ranges such as
   * `10` or `20-29`, as the user has given them. */
  readonly vlans?: readonly string[];
  /** Queue pairs of a virtio card. Absent: as the VM's hardware says. */
  readonly queues?: number;
}

export interface UserNic extends NicBase {
  readonly user: true;
  readonly forwards?: readonly PortForward[];
  /** The guest can reach nothing, and can be reached only through `forwards`. */
  readonly restrict?: boolean;
}

export type Nic = BridgeNic | UserNic;

export function isBridged(nic: Nic): nic is BridgeNic {
  return 'bridge' in nic;
}

/** Such as `br0`, `br0:20`, or `br0:20+30-39` for a trunk. */
export function networkOf(nic: Nic): string {
  if (!isBridged(nic)) return 'user';
  const { bridge, vlan, vlans } = nic;
  if (vlans === undefined) return vlan === undefined ? bridge : `${bridge}:${vlan}`;
  return `${bridge}:${vlan ?? 'none'}+${vlanRanges(vlans).join('+')}`;
}

/** A card, or the request for one. */
export interface VlanMembership {
  readonly vlan?: number | undefined;
  readonly vlans?: readonly (string | number)[] | undefined;
}

/** Such as `VLAN 5` and `trunk of 10, 20-29`. */
export function vlanTexts({ vlan, vlans }: VlanMembership): string[] {
  return [
    ...(vlan === undefined ? [] : [`VLAN ${vlan}`]),
    ...(vlans === undefined ? [] : [`trunk of ${vlans.join(', ')}`]),
  ];
}
