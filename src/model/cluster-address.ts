// The cluster address: a floating IP address that one host holds under the lock of a record without disks.
// See docs/internals/protocols/cluster-address.md.

import { badField, type HoldfastError } from './errors.ts';
import {
  addressText,
  type InterfaceAddress,
  parseInterfaceAddress,
} from './network/address-range.ts';

/** No VM can have this name. */
export const addressRecordName = 'cluster:address';

export interface AddressMark {
  /** With its prefix length. Null: it was removed, and its record is garbage. */
  readonly clusterAddress?: string | null;
}

/** Unspecified, loopback, link-local and multicast addresses. */
const special = /^(0\.|127\.|169\.254\.|2(2[4-9]|[3-5]\d)\.|::|fe[89ab].:|ff..:)/;

/** Throws `bad-request` for an address that no host could hold. */
export function readClusterAddress(text: string): InterfaceAddress {
  const refusal = (why: string): HoldfastError =>
    badField(
      'address',
      `${JSON.stringify(text)} ${why}`,
      "Give a free address with the prefix length of the hosts' subnet, such as 192.0.2.10/24.",
    );
  const address = parseInterfaceAddress(text);
  if (address === null) throw refusal('is not an IP address with a prefix length');
  if (special.test(address.ip)) throw refusal('is a loopback, link-local or multicast address');
  const { first, last, version } = address.subnet;
  if (last - first < 3n) throw refusal('leaves no room for hosts in its subnet');
  if ([first, last].some((end) => addressText(end, version) === address.ip))
    throw refusal('is the first or last address of its subnet');
  return address;
}
