// IP addresses in text form.

const octet = '(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)';
export const ipv4Pattern = `^${octet}(\\.${octet}){3}$`;
const ipv4 = new RegExp(ipv4Pattern);

/** Returns 4 or 6; null if the text is no address. IPv6 is taken in its hexadecimal form only. */
export function ipVersion(text: string): 4 | 6 | null {
  if (ipv4.test(text)) return 4;
  const halves = text.split('::');
  const groups = halves.flatMap((half) => (half === '' ? [] : half.split(':')));
  const fits = halves.length === 1 ? groups.length === 8 : halves.length === 2 && groups.length < 8;
  return fits && groups.every((group) => /^[0-9a-f]{1,4}$/i.test(group)) ? 6 : null;
}

/** Whether two IPv4 addresses are in one subnet of this prefix length. */
export function inSameSubnet(a: string, b: string, prefixLength: number): boolean {
  const network = (address: string): number => {
    const value = address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0);
    return Math.floor(value / 2 ** (32 - prefixLength));
  };
  return network(a) === network(b);
}
