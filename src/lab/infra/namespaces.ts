// The network namespaces of a lab. Each host is a namespace with one interface per network; the two switches are
// bridges in a further namespace. So labs are isolated from each other and from the machine's networks, all can use the
// same addresses, and removing the namespaces removes all interfaces. Daemons, guards and guests inherit their
// namespace, which tells reliably which host a process belongs to.

import { readdirSync, statSync } from 'node:fs';
import { valueOr } from '../../model/primitives/value-or.ts';
import type { Network } from '../../scenario/scenario.ts';
import { run } from '../program.ts';
import { isAlive, listPids, networkOf, ownAncestors, readStat } from './processes.ts';

const namespaceFolder = '/run/netns';
const prefix = 'hflab';

export const networkNames = ['storage', 'ha'] as const satisfies readonly Network[];

/** With `backend: ceph`, a third network leads to Ceph. */
export type LabNetwork = Network | 'ceph';

export interface NamespacePlan {
  readonly lab: string;
  readonly hosts: readonly string[];
  /** The existing networks; with one shared network that is `storage`, which then serves as both. */
  readonly networks: readonly LabNetwork[];
}

export const namespaceOf = (lab: string, host: string): string => `${prefix}-${lab}-${host}`;
const switchOf = (lab: string): string => `${prefix}-${lab}.net`;
export const interfaceOf = (network: LabNetwork): string => `${network}0`;

/** Arguments to put before a command that belongs to no host, and ends with the lab. */
export const besideHosts = (lab: string): string[] => inNamespace(switchOf(lab));

/** The address of the host with this index, counted from 0. */
export function addressOf(network: LabNetwork, index: number): string {
  return `10.77.${[...networkNames, 'ceph'].indexOf(network) + 1}.${index + 1}`;
}

/** Arguments to put before a command that is to run in the host's namespace. */
export function inHost(lab: string, host: string): string[] {
  return inNamespace(namespaceOf(lab, host));
}

function inNamespace(namespace: string): string[] {
  return ['nsenter', `--net=${namespaceFolder}/${namespace}`, '--'];
}

export async function makeNamespaces({ lab, hosts, networks }: NamespacePlan): Promise<void> {
  const net = switchOf(lab);
  const all = [net, ...hosts.map((host) => namespaceOf(lab, host))];
  await run(['ip', '-batch', '-'], all.map((name) => `netns add ${name}\n`).join(''));
  const lines: string[] = [];
  for (const network of networks) {
    lines.push(`link add ${network} type bridge`, `link set ${network} up`);
    for (const [index, host] of hosts.entries()) {
      const port = `${network}${index + 1}`;
      const peer = `name ${interfaceOf(network)} netns ${namespaceOf(lab, host)}`;
      lines.push(`link add ${port} type veth peer ${peer}`);
      lines.push(`link set ${port} master ${network}`, `link set ${port} up`);
    }
  }
  await run(['ip', '-n', net, '-batch', '-'], `${lines.join('\n')}\n`);
  for (const [index, host] of hosts.entries()) {
    const own = networks.map(
      (network) => `addr add ${addressOf(network, index)}/24 dev ${interfaceOf(network)}`,
    );
    await run(
      ['ip', '-n', namespaceOf(lab, host), '-batch', '-'],
      ['link set lo up', ...own, ''].join('\n'),
    );
    await setLinks(lab, host, networks, true);
  }
}

/** Plugs a host's cables in, or pulls them all at once. */
export async function setLinks(
  lab: string,
  host: string,
  networks: readonly LabNetwork[],
  up: boolean,
): Promise<void> {
  const lines = networks.map(
    (network) => `link set ${interfaceOf(network)} ${up ? 'up' : 'down'}\n`,
  );
  await run(['ip', '-n', namespaceOf(lab, host), '-batch', '-'], lines.join(''));
}

/** Names of the lab's network namespaces. */
export function namespacesOf(lab: string): string[] {
  const names = valueOr(() => readdirSync(namespaceFolder), []); // none if nobody on this machine ever made one
  return names.filter(
    (name) => name.startsWith(`${prefix}-${lab}-`) || name === `${prefix}-${lab}.net`,
  );
}

/** The inode number by which `/proc` identifies the namespace; null if there is none. */
export function inodeOf(namespace: string): number | null {
  return valueOr(() => statSync(`${namespaceFolder}/${namespace}`).ino, null);
}

/** All living processes in these namespaces, except this one and its ancestors. */
export function processesIn(inodes: ReadonlySet<number>): number[] {
  const above = ownAncestors();
  return listPids().filter(
    (pid) => !above.has(pid) && inodes.has(networkOf(pid) ?? 0) && isAlive(readStat(pid)),
  );
}

/** Removes the lab's namespaces. No process may run in them any more. */
export async function removeNamespaces(lab: string): Promise<void> {
  for (const name of namespacesOf(lab)) await run(['ip', 'netns', 'del', name]);
}
