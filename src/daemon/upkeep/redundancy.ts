// Reads from sysfs what the machine's bonds and md arrays lack. The files are those of the kernel's bonding.rst and
// md.rst. They are read one at a time, because some wait for a lock of the kernel, and each read then takes a thread.

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isShortage } from '../../model/errors.ts';
import type { ArrayFault, BondFault } from '../../model/monitoring/redundancy.ts';

const net = '/sys/class/net';
/** IFF_UP in an interface's `flags`. */
const switchedOn = 0x1;
/** Bits of a port's LACP state, as in IEEE 802.1AX. */
const lacp = { inSync: 0x08, distributing: 0x20, defaulted: 0x40, expired: 0x80 } as const;

export interface KernelFiles {
  /** Trimmed; null if it cannot be read. */
  text(path: string): Promise<string | null> | string | null;
  /** Sorted; empty if the folder cannot be read. */
  names(path: string): Promise<string[]> | string[];
}

/** These reads do not block. They reject if the daemon lacks descriptors or memory, which says nothing about a file. */
export function kernelFiles(root = '/'): KernelFiles {
  const or =
    <Value>(value: Value) =>
    (error: unknown): Value => {
      if (isShortage(error)) throw error;
      return value;
    };
  return {
    text: (path) => readFile(join(root, path), 'utf8').then((text) => text.trim(), or(null)),
    names: (path) => readdir(join(root, path)).then((names) => names.sort(), or<string[]>([])),
  };
}

/** The bonds that are switched on. */
export async function activeBonds(files: KernelFiles): Promise<string[]> {
  const bonds: string[] = [];
  // A host has an interface for each guest's card, and `bonding_masters` saves a read for each.
  const listed = await files.text(`${net}/bonding_masters`);
  for (const name of wordsOf(listed).sort()) {
    const flags = await files.text(`${net}/${name}/flags`);
    if (flags === null || (Number(flags) & switchedOn) !== 0) bonds.push(name);
  }
  return bonds;
}

/** Null if all its ports work, or if the bond is gone. */
export async function bondFault(
  files: KernelFiles,
  name: string,
  wantedPorts = 0,
): Promise<BondFault | null> {
  const option = (key: string) => files.text(`${net}/${name}/bonding/${key}`);
  const listed = await option('slaves');
  if (listed === null) return null;
  const ports = wordsOf(listed);
  const usesLacp = wordsOf(await option('mode'))[0] === '802.3ad';
  const aggregator = usesLacp ? await option('ad_aggregator') : null;
  const found: Record<PortFault, string[]> = { down: [], unanswered: [], split: [], suspended: [] };
  for (const port of ports) {
    const fault = await portFault(files, port, aggregator);
    if (fault !== null) found[fault].push(port);
  }
  const missing = Math.max(0, wantedPorts - ports.length);
  return missing + Object.values(found).flat().length === 0 ? null : { name, missing, ...found };
}

type PortFault = Exclude<keyof BondFault, 'name' | 'missing'>;

/** `aggregator` is the one that the bond uses; null without LACP. */
async function portFault(
  files: KernelFiles,
  port: string,
  aggregator: string | null,
): Promise<PortFault | null> {
  const read = (key: string) => files.text(`${net}/${port}/bonding_slave/${key}`);
  const link = await read('mii_status');
  if (link === 'down' || link === 'going down') return 'down';
  // A port that is `going back` has its link, and waits for the bond's `updelay`.
  if (link !== 'up' || aggregator === null) return null;
  // Unlike the bond's `ad_partner_mac`, these need no privilege. They are `N/A` for a port without an aggregator.
  const own = await read('ad_actor_oper_port_state');
  const partner = await read('ad_partner_oper_port_state');
  if (own === null || partner === null) return null;
  if ((Number(own) & (lacp.defaulted | lacp.expired)) !== 0) return 'unanswered';
  const id = await read('ad_aggregator_id');
  if (id !== aggregator && id !== 'N/A') return 'split';
  const carries = (Number(own) & lacp.distributing) !== 0 && (Number(partner) & lacp.inSync) !== 0;
  return carries ? null : 'suspended';
}

/** The running md arrays that have redundancy, also the healthy ones. Others have no file `degraded`. */
export async function redundantArrays(files: KernelFiles): Promise<ArrayFault[]> {
  const arrays: ArrayFault[] = [];
  for (const name of (await files.names('/sys/block')).filter((it) => it.startsWith('md'))) {
    const folder = `/sys/block/${name}/md`;
    const read = (file: string) => files.text(`${folder}/${file}`);
    const degraded = await read('degraded');
    if (degraded === null) continue;
    const failed: string[] = [];
    for (const member of (await files.names(folder)).filter((it) => it.startsWith('dev-'))) {
      const states = (await read(`${member}/state`))?.split(',') ?? [];
      if (states.includes('faulty')) failed.push(member.slice('dev-'.length));
    }
    // During a reshape, the former number follows in brackets.
    const drives = Number(wordsOf(await read('raid_disks'))[0] ?? 0);
    // `check`, `repair` and `resync` go over an array that has all its members.
    const isRecovering = (await read('sync_action')) === 'recover';
    const rebuiltPercent = isRecovering ? percentOf(await read('sync_completed')) : null;
    arrays.push({ name, drives, lacking: Number(degraded), failed, rebuiltPercent });
  }
  return arrays;
}

export function isDegraded({ lacking, failed }: ArrayFault): boolean {
  return lacking > 0 || failed.length > 0;
}

/** Takes `SECTORS / ALL`, `none`, or `delayed` while another array on the same drives has its turn. */
function percentOf(completed: string | null): number | null {
  if (completed === 'none') return null;
  const [done = 0, all = 0] = (completed ?? '').split('/').map(Number);
  return all > 0 ? Math.floor((100 * done) / all) : 0;
}

const wordsOf = (text: string | null): string[] => (text ?? '').split(' ').filter(Boolean);
