// What a host reports of its network: its interfaces, and who has set each of them up.

import type { BondSettings } from './bond-settings.ts';
import type { HostLayout, interfaceTypes } from './host-layout.ts';

/** `hand`: commands or a script. `networkd`: files of systemd-networkd that Holdfast has not written. */
export const networkManagers = [
  'holdfast',
  'ifupdown',
  'NetworkManager',
  'netplan',
  'networkd',
  'hand',
] as const;
export type NetworkManager = (typeof networkManagers)[number];

/** These are turned off when Holdfast takes over, so it must take all their interfaces. */
export const exclusiveManagers = ['ifupdown', 'NetworkManager'] as const;
export type ExclusiveManager = (typeof exclusiveManagers)[number];

export interface HostLink {
  readonly name: string;
  readonly type: (typeof interfaceTypes)[number] | 'other';
  /** The permanent address of a port. */
  readonly mac: string | null;
  /** The bond or bridge that it belongs to, and the interface that a VLAN is on. */
  readonly master: string | null;
  readonly lower: string | null;
  /** `off`: it is switched off, so its link is not known. */
  readonly link: 'up' | 'down' | 'off';
  readonly speedMbps: number | null;
  readonly mtu: number;
  readonly maxMtu: number | null;
  readonly addresses: readonly string[];
  /** The tagged VLANs of a bridge's uplink. */
  readonly vlans: readonly string[];
  /** From LLDP. Whatever is at the other end of the cable has written these texts. */
  readonly neighbour: { readonly name: string; readonly port: string } | null;
  /** What the kernel has of a bond. */
  readonly bond?: BondSettings & { readonly activePort?: string };
  /** Null: it is not in use. */
  readonly managedBy: NetworkManager | null;
  /** Its settings that no layout can express. */
  readonly extras: readonly string[];
}

export interface NetworkReport {
  /** Why the host cannot change its network; null if it can. */
  readonly problem: string | null;
  readonly links: readonly HostLink[];
  /** What Holdfast manages. */
  readonly kept: HostLayout;
  /** What the kernel lacks of that, as after a command by hand. */
  readonly lacks: readonly string[];
  /** Its files for that are damaged or were edited. `kept` is then empty, and their interfaces count as made by hand. */
  readonly isDamaged: boolean;
  /** What others have set up, as the kernel has it. */
  readonly found: HostLayout;
  /** Those of `found` that depend on files of Holdfast all the same: after damage, or since a rollback has set them up. */
  readonly strays: readonly string[];
  /** The default gateways that the kernel has, also those from DHCP. */
  readonly gateways: readonly string[];
  /** Who writes /etc/resolv.conf. Only with systemd-resolved do the name servers of a layout have an effect. */
  readonly resolver: 'systemd-resolved' | 'another program' | 'nobody';
}

/** The interfaces that a change takes from other managers. */
export interface Takeover {
  readonly found: HostLayout;
  readonly stops: readonly ExclusiveManager[];
  /** Those that nobody would set up again after a rollback. */
  readonly byHand: readonly string[];
}

export function managerText(manager: NetworkManager): string {
  return manager === 'hand' ? 'was set up by hand' : `is managed by ${manager}`;
}
