// The clients that may mount a file share. Each is an address or a subnet with options, such as `192.0.2.0/24,ro`.

import {
  type AddressRange,
  parseInterfaceAddress,
  parseRange,
  rangeText,
} from '../network/address-range.ts';

export const maxShareClients = 128;
export const clientSyntax = 'ADDRESS[/PREFIX][,ro][,root]';

/** `ro`: it cannot write. `root`: its root user is not mapped to nobody. */
const clientOptions = ['ro', 'root'] as const;
const opposites = { ro: 'rw', root: 'noroot' };

interface Client {
  readonly range: AddressRange;
  readonly options: readonly (typeof clientOptions)[number][];
}

function parseClient(text: string): Client | null {
  const [address = '', ...given] = text.split(',');
  const range = parseRange(address);
  const options = clientOptions.filter((option) => given.includes(option));
  // The NFS server would take the prefix length 0 for a single address.
  if (range === null || range.prefixLength === 0 || options.length < given.length) return null;
  return { range, options };
}

/** Its address or subnet, in the spelling that is stored. */
export function addressOfClient(text: string): string {
  const client = parseClient(text);
  return client === null ? text : rangeText(client.range);
}

/** A client that is added again keeps the options that `added` does not name. `rw` and `noroot` remove one. */
export function mergedClient(added: string, present: readonly string[]): string {
  const [address = '', ...given] = added.split(',');
  const former = present.find((one) => addressOfClient(one) === addressOfClient(address));
  const kept = parseClient(former ?? '')?.options ?? [];
  const options = clientOptions.reduce((all, option) => {
    if (all.includes(option)) return all;
    if (all.includes(opposites[option])) return all.filter((one) => one !== opposites[option]);
    return kept.includes(option) ? [...all, option] : all;
  }, given);
  return [address, ...options].join(',');
}

/** One spelling of each, with the narrowest first: of the subnets that match, the NFS server takes the first. */
export function normalClients(clients: readonly string[]): string[] {
  const spelled = clients.map((text) =>
    [addressOfClient(text), ...(parseClient(text)?.options ?? [])].join(','),
  );
  const prefixOf = (text: string): number => parseClient(text)?.range.prefixLength ?? 0;
  return [...new Set(spelled)].sort().sort((a, b) => prefixOf(b) - prefixOf(a));
}

/** Null if a share can have these clients. */
export function clientsProblem(clients: readonly string[]): string | null {
  if (clients.length > maxShareClients) return `a share has at most ${maxShareClients} clients`;
  const wrong = clients.find((text) => parseClient(text) === null);
  if (wrong !== undefined) return whyNoClient(wrong);
  const addresses = normalClients(clients).map(addressOfClient);
  const twice = addresses.find((address, index) => addresses.indexOf(address) < index);
  return twice === undefined ? null : `${twice} is listed twice, with different options`;
}

function whyNoClient(text: string): string {
  const [range = ''] = text.split(',');
  const address = parseInterfaceAddress(range);
  if (address !== null && parseRange(range) === null)
    return `${range} is neither an address nor a subnet; give ${address.ip} alone, or the first address of the subnet`;
  if (parseRange(range)?.prefixLength === 0)
    return `${range} would be every address; name the subnets of the clients`;
  return `expected ${clientSyntax}, such as 192.0.2.7 or 192.0.2.0/24,ro; found ${JSON.stringify(text)}`;
}

/** As exports(5) has them. They are written from the parsed values, so no text of a user reaches the guest. */
export function exportedClients(clients: readonly string[]): string[] {
  return clients.flatMap((text) => {
    const client = parseClient(text);
    if (client === null) return [];
    const access = client.options.includes('ro') ? 'ro' : 'rw';
    const root = client.options.includes('root') ? 'no_root_squash' : 'root_squash';
    return `${rangeText(client.range)}(${access},${root},sync,no_subtree_check,fsid=0)`;
  });
}
