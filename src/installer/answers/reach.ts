// Whether a planned host can reach the other hosts, the cluster that it joins, and its servers. A plan does not show the
// switches and routers, so most findings are doubts.

import {
  parseInterfaceAddress,
  parseRange,
  rangeContains,
} from '../../model/network/address-range.ts';
import { defaultMtu } from '../../model/network/guest-networks.ts';
import { ipVersion } from '../../model/network/ip.ts';
import { ipOf, type NetworkPlan, type PlannedNetwork } from '../plan.ts';

export interface Mismatch {
  readonly key: 'address' | 'vlan' | 'mtu';
  readonly text: string;
  /** No switch or router could make it work. */
  readonly isCertain: boolean;
}

export interface NamedNetwork {
  readonly name: string;
  readonly network: NetworkPlan;
}

function isInSubnet(own: PlannedNetwork | undefined, ip: string): boolean {
  const [subnet, range] = [parseInterfaceAddress(own?.address ?? '')?.subnet, parseRange(ip)];
  return subnet !== undefined && range !== null && rangeContains(subnet, range);
}

/** Why a host with this network has no route to the address, as a predicate of the host; null if it has one. */
export function missingRoute({ main, storage, gateway }: NetworkPlan, ip: string): string | null {
  const version = ipVersion(ip);
  if (version === null || isInSubnet(main, ip) || isInSubnet(storage, ip)) return null;
  if (/^(127\.|::1$|fe80:)/i.test(ip)) return null;
  if (![main, storage].some((own) => own && ipVersion(ipOf(own)) === version))
    return `has no IPv${version} address, and so cannot reach ${ip}`;
  if (ipVersion(gateway ?? '') === version) return null;
  return `has no gateway for IPv${version}, and ${ip} is outside its subnets`;
}

/** The first way in which the main networks of two hosts, or their storage networks, do not fit together. */
export function mismatchOf(
  which: 'main' | 'storage',
  host: NamedNetwork,
  other: NamedNetwork,
): Mismatch | null {
  const [own, theirs] = [host.network[which], other.network[which]];
  if (own === undefined || theirs === undefined) return null;
  const doubt = (key: Mismatch['key'], text: string): Mismatch => ({ key, text, isCertain: false });
  for (const [from, to, target] of [
    [host, other, theirs],
    [other, host, own],
  ] as const) {
    const why = missingRoute(from.network, ipOf(target));
    if (why !== null)
      return { key: 'address', text: `${from.name} ${why} (${to.name})`, isCertain: true };
  }
  const [isNear, isSeenNear] = [isInSubnet(own, ipOf(theirs)), isInSubnet(theirs, ipOf(own))];
  // Routed racks are usual for the main network. The storage network has no gateway of its own.
  if (!isNear && !isSeenNear && which === 'main') return null;
  if (!isNear || !isSeenNear) {
    const text = `${other.name} has ${theirs.address}, in another subnet, so traffic between the two goes through the gateway`;
    return doubt('address', text);
  }
  if (own.vlan !== theirs.vlan) {
    const tag = ({ vlan }: PlannedNetwork) => (vlan === undefined ? 'untagged' : `in VLAN ${vlan}`);
    const text = `this subnet is ${tag(own)} here and ${tag(theirs)} on ${other.name}, which works only if their switch ports differ in the same way`;
    return doubt('vlan', text);
  }
  const [mtu, theirMtu] = [own.mtu ?? defaultMtu, theirs.mtu ?? defaultMtu];
  if (mtu === theirMtu) return null;
  const text = `the MTU is ${mtu} here and ${theirMtu} on ${other.name}, so large packets between the two may be lost`;
  return doubt('mtu', text);
}
