// Who has set up each interface of the machine.

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { type HostLayout, hasAddress, lowersOf } from '../../model/network/host-layout.ts';
import type { ExclusiveManager, NetworkManager } from '../../model/network/host-report.ts';
import { succeeds } from '../../model/primitives/succeeds.ts';
import { runTool } from '../../platform/tool.ts';
import type { LiveNetwork } from './live-layout.ts';
import { filePrefix } from './networkd-files.ts';
import { patience, toolJson } from './ports.ts';

export type Claims = ReadonlyMap<string, NetworkManager>;

/** Empty if the program is not installed. Any other failure must not pass for "manages nothing". */
async function linesOf(program: string, ...args: string[]): Promise<string[]> {
  const folders = ['/usr/sbin', '/usr/bin', '/sbin', '/bin'];
  if (!folders.some((folder) => existsSync(`${folder}/${program}`))) return [];
  return (await runTool(program, args, patience)).split('\n').filter(Boolean);
}

export function isActive(unit: string): Promise<boolean> {
  return succeeds(runTool('systemctl', ['is-active', '--quiet', unit], patience));
}

async function ofIfupdown(): Promise<string[]> {
  if (!existsSync('/etc/network/interfaces')) return [];
  const up = (await readFile('/run/network/ifstate', 'utf8').catch(() => '')).split('\n');
  const listed = [
    ...(await linesOf('ifquery', '--list')),
    ...(await linesOf('ifquery', '--list', '--allow=hotplug')),
  ];
  return [...up, ...listed].map((line) => line.replace(/[=:].*/, ''));
}

/** It also claims ports that are not connected, because it would connect them as soon as they have a link. */
async function ofNetworkManager(): Promise<string[]> {
  if (!(await isActive('NetworkManager.service'))) return [];
  const devices = await linesOf('nmcli', '--terse', '--fields', 'DEVICE,STATE', 'device');
  return devices.flatMap((line) => /^([^:]+):(?!unmanaged|.*\(externally\))/.exec(line)?.[1] ?? []);
}

async function ofNetworkd(): Promise<[string, NetworkManager][]> {
  if (!(await isActive('systemd-networkd.service'))) return [];
  type List = { readonly Interfaces?: readonly { Name: string; NetworkFile?: string }[] };
  const { Interfaces = [] } = await toolJson<List>('networkctl', '--json=short', 'list');
  return Interfaces.flatMap(({ Name, NetworkFile: file }): [string, NetworkManager][] =>
    file === undefined || basename(file).startsWith(filePrefix)
      ? []
      : [[Name, basename(file).includes('-netplan-') ? 'netplan' : 'networkd']],
  );
}

/** The interfaces that other programs manage, but for the programs that Holdfast has replaced. */
export async function readClaims(replaced: readonly ExclusiveManager[]): Promise<Claims> {
  const claims = new Map(await ofNetworkd());
  const readers = { ifupdown: ofIfupdown, NetworkManager: ofNetworkManager } as const;
  for (const manager of ['NetworkManager', 'ifupdown'] as const)
    for (const name of replaced.includes(manager) ? [] : await readers[manager]())
      claims.set(name, manager);
  return claims;
}

/** By interface. One that nobody uses is left out. */
export function managersOf(
  { links, layout }: LiveNetwork,
  kept: HostLayout,
  claims: Claims,
): Claims {
  const managers = new Map<string, NetworkManager>();
  const claim = (name: string, manager: NetworkManager): void => {
    if (managers.has(name)) return;
    managers.set(name, manager);
    // ifupdown lists a bridge, and not its ports.
    for (const lower of lowersOf(layout[name])) claim(lower, claims.get(lower) ?? manager);
  };
  for (const name of Object.keys(kept)) managers.set(name, 'holdfast');
  for (const [name, manager] of claims)
    if (links.some((it) => it.name === name)) claim(name, manager);
  for (const { name, type, master } of links) {
    const isCarrier = links.some(({ lower }) => lower === name);
    if (type !== 'port' || master !== null || isCarrier || hasAddress(layout[name] ?? {}))
      claim(name, 'hand');
  }
  return managers;
}
