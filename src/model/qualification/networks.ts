// How a user names the networks that a qualification is to probe.

import { interfaceNamePattern } from '../network/host-layout.ts';
import { vlanBounds } from '../network/vlan-ranges.ts';
import { qualificationLimits } from './steps.ts';

const { maxNetworks } = qualificationLimits;

export const networkSyntax = `BRIDGE[:VLANS][,mtu=N], such as br0:10,20-23,mtu=9000, with up to ${maxNetworks} VLANs from 2 to 4094 and an MTU from 576 to 9216`;

/** One network for each VLAN. Null if the text does not follow `networkSyntax`. */
export function parseNetworks(
  text: string,
): { bridge: string; vlan?: number; mtu?: number }[] | null {
  const [, bridge = '', ranges, mtu] = /^([^:,]+)(?::([\d,-]+))?(?:,mtu=(\d+))?$/.exec(text) ?? [];
  if (!new RegExp(interfaceNamePattern).test(bridge) || Number(mtu) < 576 || Number(mtu) > 9216)
    return null;
  const network = { bridge, ...(mtu !== undefined && { mtu: Number(mtu) }) };
  if (ranges === undefined) return [network];
  const vlans = new Set<number>();
  for (const bounds of ranges.split(',').map(vlanBounds)) {
    if (bounds === null) return null;
    for (let vlan = bounds[0]; vlan <= bounds[1]; vlan++) vlans.add(vlan);
  }
  return vlans.size > maxNetworks ? null : [...vlans].map((vlan) => ({ ...network, vlan }));
}
