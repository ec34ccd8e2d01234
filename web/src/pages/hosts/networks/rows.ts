// What the page of the hosts' networks derives from the API's replies.

import type {
  HostNetworkReply,
  NetworkPlan,
} from '../../../../../src/schema/network/host-network.ts';

export type InterfaceRow = HostNetworkReply['interfaces'][number] & { readonly host: string };

/** The interfaces that match each word. A host's whole name matches only that host, so that `h1` does not find `h10`. */
export function interfaceRows(hosts: readonly HostNetworkReply[], search: string): InterfaceRow[] {
  const words = wordsIn(search.toLowerCase());
  const names = new Set(hosts.map(({ name }) => name.toLowerCase()));
  const matches = (row: InterfaceRow) => (word: string) => {
    if (names.has(word)) return row.host.toLowerCase() === word;
    const { host, name, type, link, master, mac, managedBy, neighbour, addresses, vlans } = row;
    const texts = [host, name, type, link, master, mac, managedBy, ...addresses, ...vlans];
    return [...texts, neighbour?.name, neighbour?.port].some((it) =>
      it?.toLowerCase().includes(word),
    );
  };
  return hosts
    .flatMap(({ name, interfaces }) => interfaces.map((it) => ({ ...it, host: name })))
    .filter((row) => words.every(matches(row)));
}

export const wordsIn = (text: string): string[] => text.split(/[\s,]+/).filter(Boolean);

/** The bridges whose VLANs Holdfast can change. */
export function bridgesIn(hosts: readonly HostNetworkReply[]): string[] {
  const all = hosts.flatMap(({ interfaces }) => interfaces);
  const own = all.filter(({ type, managedBy }) => type === 'bridge' && managedBy === 'holdfast');
  return [...new Set(own.map(({ name }) => name))].sort();
}

export type PlanGroup = Omit<NetworkPlan['hosts'][number], 'name'> & {
  readonly names: readonly string[];
};

/** Joins the hosts that follow each other with the same changes. */
export function planGroups({ hosts }: Pick<NetworkPlan, 'hosts'>): PlanGroup[] {
  const keyOf = ({ changes, warnings, isEmptied }: Omit<PlanGroup, 'names'>): string =>
    JSON.stringify([changes, warnings, isEmptied]);
  const groups: PlanGroup[] = [];
  for (const { name, ...turn } of hosts) {
    const last = groups.at(-1);
    if (last === undefined || keyOf(last) !== keyOf(turn)) groups.push({ ...turn, names: [name] });
    else groups.splice(-1, 1, { ...last, names: [...last.names, name], vms: last.vms + turn.vms });
  }
  return groups;
}
