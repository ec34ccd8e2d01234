// What the installer is to make of one machine, and the network layout that follows from it.

import type { HostKind } from '../model/host.ts';
import { parseInterfaceAddress } from '../model/network/address-range.ts';
import type { BondSettings } from '../model/network/bond-settings.ts';
import type { Addressing, HostInterface, HostLayout } from '../model/network/host-layout.ts';

export type Membership =
  | {
      readonly by: 'creating';
      readonly cluster: string;
      /** The hosts that are to join, and their join code. */
      readonly invitation: { readonly code: string; readonly hosts: readonly string[] } | null;
    }
  | { readonly by: 'code'; readonly address: string; readonly code: string }
  | { readonly by: 'token'; readonly token: string };

export interface PlannedPort {
  readonly name: string;
  readonly mac: string | null;
}

export interface PlannedNetwork {
  /** The storage network has none if it is a VLAN on the main ports. */
  readonly ports: readonly PlannedPort[];
  /** Absent: active-backup. Its primary port has the name that it has in `ports`. */
  readonly bond?: BondSettings | undefined;
  /** With its prefix length. */
  readonly address: string;
  readonly vlan?: number | undefined;
  readonly mtu?: number | undefined;
}

export interface NetworkPlan {
  /** Carries the guests, the web UI and the HA network. */
  readonly main: PlannedNetwork;
  readonly storage?: PlannedNetwork | undefined;
  readonly gateway?: string | undefined;
  readonly dns: readonly string[];
}

export interface Plan {
  readonly name: string;
  readonly kind: HostKind;
  readonly site?: string | undefined;
  readonly network: NetworkPlan;
  /** None: Debian's pool. */
  readonly timeServers: readonly string[];
  readonly rootPassword: { readonly text: string; readonly isHash: boolean } | null;
  readonly sshKeys: readonly string[];
  /** The recovery passphrase of the host's directory; null: no encryption. */
  readonly passphrase: string | null;
  readonly script: string | null;
  readonly membership: Membership;
}

const bridge = 'br0';

export const ipOf = ({ address }: { readonly address: string }): string =>
  parseInterfaceAddress(address)?.ip ?? address;

/** The interface that has the host's main address. */
export const mainInterface = ({ main }: NetworkPlan): string =>
  main.vlan === undefined ? bridge : `${bridge}.${main.vlan}`;

/** The bond that the ports form; null if there is none. A port channel needs LACP even on a single port. */
export function bondOf({ ports, bond }: PlannedNetwork): BondSettings | null {
  const leastPorts = bond?.mode === '802.3ad' ? 1 : 2;
  return ports.length < leastPorts ? null : (bond ?? { mode: 'active-backup' });
}

export function layoutOf(network: NetworkPlan): HostLayout {
  const { main, storage, gateway, dns } = network;
  const layout: Record<string, HostInterface> = {};
  const addUplink = (planned: PlannedNetwork, bond: string): string => {
    const { ports } = planned;
    for (const { name, mac } of ports) layout[name] = { type: 'port', mac };
    const names = ports.map(({ name }) => name);
    const settings = bondOf(planned);
    if (settings === null) return names[0] ?? bridge;
    layout[bond] = { type: 'bond', ports: names, ...settings };
    return bond;
  };
  const addAddress = (on: string, id: number | undefined, name: string, more: Addressing): void => {
    if (id === undefined) layout[on] = { ...(layout[on] as HostInterface), ...more };
    else layout[name] = { type: 'vlan', on, id, ...more };
  };
  layout[bridge] = { type: 'bridge', uplink: addUplink(main, 'bond0'), vlans: [] };
  addAddress(bridge, main.vlan, mainInterface(network), {
    addresses: [spelt(main)],
    ...(gateway === undefined ? {} : { gateways: [gateway] }),
    ...(dns.length === 0 ? {} : { dns }),
  });
  if (storage !== undefined) {
    addAddress(addUplink(storage, 'bond1'), storage.vlan, 'storage', {
      addresses: [spelt(storage)],
      ...(storage.mtu === undefined ? {} : { mtu: storage.mtu }),
    });
  }
  return layout;
}

const spelt = ({ address }: PlannedNetwork): string =>
  parseInterfaceAddress(address)?.text ?? address;
