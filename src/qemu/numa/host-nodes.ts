// Reads the host's NUMA nodes and their load. See Linux's Documentation/ABI/stable/sysfs-devices-node, and proc(5).

import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { hugepageBytes } from '../../model/vm/settings/hugepages.ts';

export interface HostNode {
  readonly id: number;
  /** Those that the daemon, and so its guests, may use. */
  readonly cpus: readonly number[];
  /** Without the pools of huge pages. */
  readonly memoryBytes: number;
  readonly hugeBytes: number;
}

/** The time that each CPU has spent since the boot, by its number. */
export type CpuTimes = ReadonlyMap<number, { readonly all: number; readonly idle: number }>;

/** Parses a list such as `0-3,8`. */
function numbersIn(list: string): number[] {
  return [...list.matchAll(/(\d+)(?:-(\d+))?/g)].flatMap(([, first, last = first]) =>
    Array.from({ length: Number(last) - Number(first) + 1 }, (_, index) => Number(first) + index),
  );
}

function textOf(...path: string[]): string {
  try {
    return readFileSync(join(...path), 'latin1');
  } catch {
    return ''; // a kernel without NUMA or huge pages, or a node that has just gone offline
  }
}

function allowed(root: string, what: 'Cpus' | 'Mems'): number[] {
  const line = new RegExp(`^${what}_allowed_list:(.*)$`, 'm');
  return numbersIn(line.exec(textOf(root, 'proc/self/status'))?.[1] ?? '');
}

export const allowedCpus = (root: string): number[] => allowed(root, 'Cpus');

/** The nodes of which the daemon may use both CPUs and memory; none unless there are several. */
export function readHostNodes(root: string): HostNode[] {
  const folder = join(root, 'sys/devices/system/node');
  const withMemory = numbersIn(textOf(folder, 'has_memory'));
  if (withMemory.length < 2) return [];
  const [cpus, mems] = [new Set(allowedCpus(root)), allowed(root, 'Mems')];
  const nodes = withMemory
    .filter((id) => mems.includes(id))
    .map((id) => {
      const text = (file: string): string => textOf(folder, `node${id}`, file);
      const poolBytes = (pageBytes: number): number =>
        pageBytes * Number(text(`hugepages/hugepages-${pageBytes / 1024}kB/nr_hugepages`));
      const allBytes = 1024 * Number(/MemTotal: *(\d+)/.exec(text('meminfo'))?.[1] ?? 0);
      const hugeBytes = poolBytes(hugepageBytes);
      return {
        id,
        cpus: numbersIn(text('cpulist')).filter((cpu) => cpus.has(cpu)),
        memoryBytes: allBytes - hugeBytes - poolBytes(2 ** 30),
        hugeBytes,
      };
    })
    .filter((node) => node.cpus.length > 0);
  return nodes.length < 2 ? [] : nodes;
}

/** `path` is the card's folder below /sys/devices. Null if Linux does not know. */
export function nodeOfDevice(path: string): number | null {
  const [id] = /^\d+/.exec(textOf(path, 'numa_node')) ?? [];
  return id === undefined ? null : Number(id);
}

export async function readCpuTimes(root: string): Promise<CpuTimes> {
  const text = await readFile(join(root, 'proc/stat'), 'latin1');
  const times = [...text.matchAll(/^cpu(\d+) (.*)$/gm)].map(([, cpu, columns = '']) => {
    // The later columns repeat the time of guests, which is part of the first.
    const ticks = columns.split(' ').slice(0, 8).map(Number);
    const [, , , idle = 0, ioWait = 0] = ticks;
    const all = ticks.reduce((sum, tick) => sum + tick, 0);
    return [Number(cpu), { all, idle: idle + ioWait }] as const;
  });
  return new Map(times);
}

/** The share of the time between two readings in which the node's CPUs were busy. */
export function busyShare({ cpus }: HostNode, before: CpuTimes, after: CpuTimes): number {
  let [all, idle] = [0, 0];
  for (const cpu of cpus) {
    const [from, to] = [before.get(cpu), after.get(cpu)];
    if (from === undefined || to === undefined) continue;
    all += to.all - from.all;
    idle += to.idle - from.idle;
  }
  return all > 0 ? 1 - idle / all : 0;
}
