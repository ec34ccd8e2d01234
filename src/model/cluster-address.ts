// The cluster address: a floating IP address that one host holds under the lock of a record without disks.
// See docs/internals/protocols/cluster-address.md.

import { HoldfastError } from './errors.ts';
import { ipVersion } from './network/ip.ts';

/** No VM can have this name. */
export const addressRecordName = 'cluster:address';

export interface AddressMark {
  /** With its prefix length. Null: it was removed, and its record is garbage. */
  readonly clusterAddress?: string | null;
}

export interface SubnetAddress {
  /** In its canonical form. */
  readonly ip: string;
  readonly prefixLength: number;
  /** The leading binary digits, which all addresses of the subnet share, and then zeros. */
  readonly subnet: string;
}

/** Unspecified, loopback, link-local and multicast addresses. */
const special = /^(0\.|127\.|169\.254\.|2(2[4-9]|[3-5]\d)\.|::|fe[89ab].:|ff..:)/;

function groupsOf(ip: string): number[] {
  if (!ip.includes(':')) return ip.split('.').map(Number);
  const [head = [], tail = []] = ip.split('::').map((half) => half.split(':').filter(Boolean));
  const zeros = Array.from({ length: 8 - head.length - tail.length }, () => '0');
  return [...head, ...zeros, ...tail].map((group) => Number.parseInt(group, 16));
}

function bitsOf(ip: string): string {
  const width = ip.includes(':') ? 16 : 8;
  return groupsOf(ip).reduce((bits, group) => bits + group.toString(2).padStart(width, '0'), '');
}

/** RFC 5952: the first of the longest runs of zeros is left out. */
function canonical(ip: string): string {
  if (!ip.includes(':')) return ip;
  const text = groupsOf(ip).reduce((all, group) => `${all}${group.toString(16)}:`, ':');
  const [longest] = (text.match(/(:0){2,}:/g) ?? []).sort((a, b) => b.length - a.length);
  return (longest ? text.replace(longest, '::') : text).replace(/^:(?!:)|(?<!:):$/g, '');
}

/** Null unless the text is like `192.0.2.10/24`. */
export function readSubnetAddress(text: string): SubnetAddress | null {
  const [, ip = '', length] = /^(.+)\/([1-9]\d{0,2})$/.exec(text) ?? [];
  if (ipVersion(ip) === null) return null;
  const [bits, prefixLength] = [bitsOf(ip), Number(length)];
  if (prefixLength > bits.length) return null;
  const subnet = bits.slice(0, prefixLength).padEnd(bits.length, '0');
  return { ip: canonical(ip), prefixLength, subnet };
}

/** Throws `bad-request` for an address that no host could hold. */
export function readClusterAddress(text: string): SubnetAddress {
  const refusal = (why: string): HoldfastError =>
    new HoldfastError('bad-request', `${JSON.stringify(text)} ${why}`, {
      hint: "Give a free address with the prefix length of the hosts' subnet, such as 192.0.2.10/24.",
    });
  const address = readSubnetAddress(text);
  if (address === null) throw refusal('is not an IP address with a prefix length');
  if (special.test(address.ip)) throw refusal('is a loopback, link-local or multicast address');
  const rest = bitsOf(address.ip).slice(address.prefixLength);
  if (rest.length < 2) throw refusal('leaves no room for hosts in its subnet');
  if (/^(0+|1+)$/.test(rest)) throw refusal('is the first or last address of its subnet');
  return address;
}
