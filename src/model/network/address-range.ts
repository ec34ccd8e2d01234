// Ranges of IPv4 and IPv6 addresses in CIDR notation. A single address is a range too.

import ipaddr from 'ipaddr.js';
import { ipVersion } from './ip.ts';

export interface AddressRange {
  readonly version: 4 | 6;
  readonly first: bigint;
  readonly last: bigint;
  readonly prefixLength: number;
}

const bitsOf = (version: 4 | 6): number => (version === 4 ? 32 : 128);

function numberOf(address: string, version: 4 | 6): bigint {
  const parsed = version === 4 ? ipaddr.IPv4.parse(address) : ipaddr.IPv6.parse(address);
  return parsed.toByteArray().reduce((sum, byte) => (sum << 8n) + BigInt(byte), 0n);
}

/** Null if the text is no range. `192.0.2.5/24` is none: it could mean the address, or its subnet. */
export function parseRange(text: string): AddressRange | null {
  const [, address = '', length] = /^([^/]+)(?:\/(0|[1-9]\d{0,2}))?$/.exec(text) ?? [];
  const version = ipVersion(address);
  if (version === null) return null;
  const prefixLength = length === undefined ? bitsOf(version) : Number(length);
  if (prefixLength > bitsOf(version)) return null;
  const first = numberOf(address, version);
  const hostMask = (1n << BigInt(bitsOf(version) - prefixLength)) - 1n;
  if ((first & hostMask) !== 0n) return null;
  return { version, first, last: first | hostMask, prefixLength };
}

/** IPv6 is in the canonical form of RFC 5952. */
export function addressText(value: bigint, version: 4 | 6): string {
  const bytes = Uint8Array.fromHex(value.toString(16).padStart(bitsOf(version) / 4, '0'));
  return ipaddr.fromByteArray([...bytes]).toString();
}

/** The one spelling that is stored. A single address has no prefix length. */
export function rangeText({ version, first, prefixLength }: AddressRange): string {
  const address = addressText(first, version);
  return prefixLength === bitsOf(version) ? address : `${address}/${prefixLength}`;
}

export function rangeContains(outer: AddressRange, inner: AddressRange): boolean {
  return outer.version === inner.version && outer.first <= inner.first && inner.last <= outer.last;
}

export function rangesOverlap(one: AddressRange, other: AddressRange): boolean {
  return rangeContains(one, other) || rangeContains(other, one);
}

/** The ranges of a project are compared with every address of its VMs. */
const parsedLists = new WeakMap<readonly string[], readonly (AddressRange | null)[]>();

/** Whether one of the ranges contains the address or range. What is no range contains nothing. */
export function isWithin(ranges: readonly string[], text: string): boolean {
  const inner = parseRange(text);
  const parsed = parsedLists.getOrInsertComputed(ranges, () => ranges.map(parseRange));
  return parsed.some((outer) => outer && inner && rangeContains(outer, inner));
}

export interface InterfaceAddress {
  /** Without the prefix length, in the one spelling that is stored. */
  readonly ip: string;
  readonly subnet: AddressRange;
  /** With the prefix length. */
  readonly text: string;
}

/** Reads an address with the prefix length of its subnet, such as `192.0.2.11/24`. Null if the text is none. */
export function parseInterfaceAddress(text: string): InterfaceAddress | null {
  const [, address = '', length] = /^([^/]+)\/([1-9]\d{0,2})$/.exec(text) ?? [];
  const own = parseRange(address);
  const prefixLength = Number(length);
  if (own === null || prefixLength > own.prefixLength) return null;
  const hostMask = (1n << BigInt(own.prefixLength - prefixLength)) - 1n;
  const subnet = { ...own, first: own.first & ~hostMask, last: own.first | hostMask, prefixLength };
  return { ip: rangeText(own), subnet, text: `${rangeText(own)}/${prefixLength}` };
}
