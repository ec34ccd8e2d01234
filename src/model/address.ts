// Parses and formats a listen address: `192.0.2.7:7440`, `host-1.example:7440` or `[2001:db8::7]:7440`. People may leave
// out the port; stored and sent addresses always have it.

import { ipVersion } from './network/ip.ts';

export interface Address {
  readonly host: string;
  readonly port: number;
}

export const defaultPorts = { storage: 7440, ha: 7441 } as const;

export type NetworkName = keyof typeof defaultPorts;

export const addressSyntax = 'an IP address or a host name, with an optional port';

/** Parses a stored or sent address; returns null if the text is not an address with a port. It does not judge the host
 * part, because member lists of older releases may hold an impossible one. */
export function parseAddress(text: string): Address | null {
  const match = /^(?:\[([0-9A-Fa-f:.]+)\]|([0-9A-Za-z.-]+)):(\d{1,5})$/.exec(text);
  if (match === null) return null;
  const port = Number(match[3]);
  return port > 65535 ? null : { host: (match[1] ?? match[2]) as string, port };
}

export function formatAddress(address: Address): string {
  return `${address.host.includes(':') ? `[${address.host}]` : address.host}:${address.port}`;
}

/** The address with its port, or why the text is none, as a clause in lower case. */
export type AddressReading = { readonly address: string } | { readonly problem: string };

/** Reads an address that a person wrote, and adds the network's default port if it has none. */
export function readAddress(text: string, network: NetworkName): AddressReading {
  const defaultPort = defaultPorts[network];
  const prefixed = /^([0-9A-Fa-f:.]+)\/\d+$/.exec(text);
  if (prefixed !== null) return { problem: `leave out the prefix length: ${prefixed[1]}` };
  if (text.includes('%')) {
    return { problem: 'an address with a zone is valid only on this machine; use a global one' };
  }
  const [, inner = '', last = ''] = /^(.*):(\d+)$/.exec(text) ?? [];
  // `fd00::1:7440` is a valid address, but hardly the one that was meant.
  const endsInPort =
    !isIpv6(text) || Object.values(defaultPorts).some((port) => `${port}` === last);
  if (isIpv6(inner) && endsInPort) {
    return { problem: `an IPv6 address needs brackets before a port: [${inner}]:${last}` };
  }
  if (isIpv6(text)) return { address: formatAddress({ host: text, port: defaultPort }) };

  const match = /^(?:\[([^\]]*)\]|([0-9A-Za-z.-]+))(?::(\d+))?$/.exec(text);
  if (match === null) {
    return { problem: `expected ${addressSyntax}, such as 10.0.0.1 or [fd00::1]:${defaultPort}` };
  }
  const [, bracketed, plain = '', port] = match;
  const problem = bracketed === undefined ? hostProblem(plain) : bracketedProblem(bracketed);
  if (problem !== null) return { problem };
  if (port === undefined) return { address: `${text}:${defaultPort}` };
  const isPort = port.length <= 5 && Number(port) >= 1 && Number(port) <= 65535;
  return isPort ? { address: text } : { problem: 'the port must be from 1 to 65535' };
}

function bracketedProblem(host: string): string | null {
  return isIpv6(host) || ipv4Problem(host) === null ? null : `${host} is not an IPv6 address`;
}

function hostProblem(host: string): string | null {
  // No top-level domain is a number (RFC 1123, 2.1), so this is meant as an IPv4 address.
  if (/(^|\.)\d+\.?$/.test(host)) return ipv4Problem(host);
  const labels = host.replace(/\.$/, '').split('.');
  const isName = host.length <= 254 && labels.every((label) => /^(?!-).{1,63}(?<!-)$/.test(label));
  return isName ? null : `${host} is not a host name`;
}

function ipv4Problem(host: string): string | null {
  const parts = host.split('.');
  if (parts.length !== 4 || parts.some((part) => !/^\d{1,3}$/.test(part) || Number(part) > 255)) {
    return `${host} is not an IPv4 address, which has four numbers from 0 to 255`;
  }
  const octal = parts.find((part) => part.startsWith('0') && Number(part) > 7);
  return octal === undefined ? null : `${octal} would be read as octal; leave out the leading zero`;
}

/** The text forms of RFC 4291, 2.2. */
function isIpv6(text: string): boolean {
  const tail = text.slice(text.lastIndexOf(':') + 1);
  const hex = ipv4Problem(tail) === null ? `${text.slice(0, -tail.length)}0:0` : text;
  return ipVersion(hex) === 6;
}

/** Whether a host's two addresses differ in more than their ports. */
export function hasTwoNetworks(host: { storageAddress: string; haAddress: string }): boolean {
  return parseAddress(host.storageAddress)?.host !== parseAddress(host.haAddress)?.host;
}
