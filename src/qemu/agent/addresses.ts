// Reads a guest's IP addresses from its agent's answer to `guest-network-get-interfaces`. The guest is not trusted:
// only valid addresses are taken, and only a few.

import { BlockList, isIP } from 'node:net';

const maxAddresses = 16;

/** Unspecified, loopback and link-local addresses, which are of no use outside the guest. */
const local = new BlockList();
local.addSubnet('0.0.0.0', 8);
local.addSubnet('127.0.0.0', 8);
local.addSubnet('169.254.0.0', 16);
local.addSubnet('::', 127, 'ipv6');
local.addSubnet('fe80::', 10, 'ipv6');

function field(value: unknown, name: string): unknown {
  return (value as Readonly<Record<string, unknown>> | null | undefined)?.[name];
}

function isUseful(address: unknown): address is string {
  // `isIP` accepts a zone (`%eth0`) of any length.
  if (typeof address !== 'string' || address.includes('%')) return false;
  const version = isIP(address);
  return version !== 0 && !local.check(address, version === 4 ? 'ipv4' : 'ipv6');
}

/** The addresses in the guest's order; null if the answer is no list of interfaces. */
export function addressesIn(answer: unknown): string[] | null {
  if (!Array.isArray(answer)) return null;
  const entries = answer.flatMap((one: unknown) => field(one, 'ip-addresses'));
  const addresses = entries.map((entry) => field(entry, 'ip-address')).filter(isUseful);
  return [...new Set(addresses)].slice(0, maxAddresses);
}
