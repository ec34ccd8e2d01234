// IP addresses in text form.

import ipaddr from 'ipaddr.js';

const octet = '(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)';
export const ipv4Pattern = `^${octet}(\\.${octet}){3}$`;
const ipv4 = new RegExp(ipv4Pattern);

/** Returns 4 or 6; null if the text is no address. Unlike ipaddr.js, it takes IPv4 only as four decimal numbers, and IPv6
 * only in its hexadecimal form and without a zone. */
export function ipVersion(text: string): 4 | 6 | null {
  if (ipv4.test(text)) return 4;
  return /^[0-9a-f:]{2,39}$/i.test(text) && ipaddr.IPv6.isValid(text) ? 6 : null;
}

/** Whether two IPv4 addresses are in one subnet of this prefix length. */
export function inSameSubnet(a: string, b: string, prefixLength: number): boolean {
  if (!ipv4.test(a) || !ipv4.test(b)) return false;
  return ipaddr.IPv4.parse(a).match(ipaddr.IPv4.parse(b), prefixLength);
}
