// The kinds of host, and where a host serves HTTPS.

import { formatAddress, parseAddress } from './address.ts';
import type { ClusterSettings } from './settings/settings.ts';

/** What a host is for: `full` runs VMs and holds data; a `witness` only votes. */
export type HostKind = 'full' | 'witness';

/** The largest TCP segment on a witness's connections. With its headers it fits into `witnessMtu`. */
export const witnessSegmentBytes = 1200;
/** The MTU that the path to a witness needs: the least of IPv6, which tunnels keep to. */
export const witnessMtu = 1280;

/** How many hosts are given the key of the cluster CA, without which no host can join. */
export const wantedCaKeyHolders = 3;

export interface HostAddresses {
  readonly name: string;
  readonly storageAddress: string;
  readonly haAddress: string;
}

/** The URL that the host has published, or else the cluster's port at its HA address. */
export function hostUrlOf(
  { name, haAddress }: HostAddresses,
  settings: Pick<ClusterSettings, 'get'>,
  port: number,
): string {
  return settings.get('hostUrl', name)?.url ?? urlAt(haAddress, port);
}

export function urlAt(address: string, port: number): string {
  return `https://${formatAddress({ host: parseAddress(address)?.host ?? 'localhost', port })}`;
}
