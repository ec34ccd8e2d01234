// Private networks: a bridge on every host, joined by VXLAN. The bridge's name is the network's identity, and all else
// that the hosts must agree on follows from it. See docs/internals/protocols/private-networks.md.

import { crc32 } from '../primitives/crc32.ts';

export const privateNetworkLimits = { perCluster: 256, perProject: 16 } as const;

/** Not VXLAN's usual 4789: the hosts drop what others send to it, which must not hit tunnels that were made by hand. */
export const tunnelPort = 7440;

/** Of every private bridge, and so the most that a card may have. What the path cannot carry is fragmented or refused. */
export const privateMtu = 9000;

/** By the name of its bridge. */
export type StoredPrivateNetwork = {
  readonly name: string;
  readonly project?: { readonly name: string; readonly id: string };
};

export const bridgePrefixes = { lasting: 'hfn', test: 'hft' } as const;
export const lastingBridgePattern = '^hfn[0-9a-f]{12}$';

export const isPrivateBridge = (name: string): boolean => /^hf[nt][0-9a-f]{12}$/.test(name);

/** It joins the temporary VMs of one test. */
export const isTestBridge = (name: string): boolean => /^hft[0-9a-f]{12}$/.test(name);

/** `id` is random hexadecimal text. */
export const lastingBridge = (id: string): string => `${bridgePrefixes.lasting}${id.slice(0, 12)}`;

/** The bridge that stands in for one bridge or VLAN in the test with this random id. */
export function testBridge(test: string, network: string): string {
  const hex = (text: string): string =>
    (crc32(new TextEncoder().encode(text)) >>> 0).toString(16).padStart(8, '0');
  return `${bridgePrefixes.test}${hex(`${test}/${network}`)}${hex(`${network}/${test}`).slice(4)}`;
}

/** The VXLAN network identifier. Tests have the upper half of its 24 bits, so that none can clash with a lasting network. */
export function vniOf(bridge: string): number {
  const half = 2 ** 23;
  return (Number.parseInt(bridge.slice(3), 16) % half) + (isTestBridge(bridge) ? half : 0);
}

type Cards = { readonly nics?: readonly object[] | undefined };

/** Each once. */
export function privateBridgesOf({ nics = [] }: Cards): string[] {
  const bridges = nics.map((nic) => ('bridge' in nic ? String(nic.bridge) : ''));
  return [...new Set(bridges.filter(isPrivateBridge))];
}

/** Such a VM has the identity of its original, and no way to meet it. */
export const isOnTestNetwork = (vm: Cards): boolean => privateBridgesOf(vm).some(isTestBridge);

/** Whether a project's VMs may join a network: its own, or one that it is allowed by the bridge's name. `*` covers none. */
export function mayJoin(
  project: { readonly id: string; readonly networks: readonly string[] },
  bridge: string,
  network: StoredPrivateNetwork | null,
): boolean {
  return network?.project?.id === project.id || project.networks.includes(bridge);
}
