// The HTTP proxy for servers outside the cluster. The usual `https_proxy` is not used: where it is set for other programs,
// it would divert backups to a server nearby.

import { BlockList, isIP } from 'node:net';
import { HoldfastError } from '../../model/errors.ts';
import { trustByDefault } from './trust-store.ts';

/** The options of an agent whose requests go to this server. */
export function proxyFor({ hostname, port, protocol }: URL): object {
  const { HOLDFAST_PROXY: proxy, no_proxy, NO_PROXY } = process.env;
  if (!proxy) return {};
  if (!/^https?:\/\/\S+$/.test(proxy) || !URL.canParse(proxy))
    throw new HoldfastError('bad-request', 'HOLDFAST_PROXY is no HTTP or HTTPS URL', { hint: '' });
  const host = hostname.replace(/^\[|\]$|\.$/g, '');
  const entries = (no_proxy || NO_PROXY || '').toLowerCase().match(/[^\s,]+/g) ?? [];
  const serverPort = port || (protocol === 'https:' ? '443' : '80');
  if (entries.filter((entry) => covers(entry, host, serverPort)).length > 0) return {};
  // Node takes no TLS options for the connection to the proxy itself.
  if (proxy.startsWith('https:')) trustByDefault();
  return { proxyEnv: { http_proxy: proxy, https_proxy: proxy } };
}

/** As in curl, a name covers the names below it, and a subnet the servers that are given by address. Node has neither rule. */
function covers(entry: string, host: string, port: string): boolean {
  if (entry === '*') return true;
  const [, withoutPort = entry, onlyPort = port] = /^([^:]+|\[.+\]):(\d+)$/.exec(entry) ?? [];
  const pattern = withoutPort.replace(/[[\]]/g, '');
  const addresses = addressesIn(pattern);
  if (onlyPort !== port) return false;
  if (isIP(host) !== 0) return addresses?.check(host, familyOf(host)) === true;
  return `.${host}`.endsWith(`.${pattern.replace(/^\*?\.|\.$/g, '')}`);
}

const familyOf = (address: string) => (isIP(address) === 6 ? 'ipv6' : 'ipv4');

/** Of an address, a range `FIRST-LAST` or a subnet. Null: the entry is a name. */
function addressesIn(entry: string): BlockList | null {
  const [, first = '', separator, rest = ''] = /^([^/-]*)(?:([/-])(.*))?$/.exec(entry) ?? [];
  if (isIP(first) === 0 && !entry.includes('/')) return null;
  const list = new BlockList();
  try {
    if (separator === '/') list.addSubnet(first, Number(rest || Number.NaN), familyOf(first));
    else list.addRange(first, rest || first, familyOf(first));
  } catch {
    const text = `no_proxy has "${entry}", which is no name, address, range or subnet`;
    throw new HoldfastError('bad-request', text, { hint: '' });
  }
  return list;
}
