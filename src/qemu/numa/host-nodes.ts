// Reads the host's NUMA nodes and their load. See Linux's Documentation/ABI/stable/sysfs-devices-node, and proc(5).

import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { valueOr } from '../../model/primitives/value-or.ts';
import { hugepageBytes } from '../../model/vm/settings/hugepages.ts';

export interface HostNode {
  readonly id: number;
  /** Those that the daemon, and so its guests, may use. */
  readonly cpus: readonly number[];
  /** The number of cores that those CPUs are threads of. */
  readonly cores: number;
  /** Its pool of huge pages, and the part that no process has touched. */
  readonly hugeBytes: number;
  readonly freeHugeBytes: number;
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
  // A kernel without NUMA or huge pages lacks the file, and so does a node that has just gone offline.
  return valueOr(() => readFileSync(join(...path), 'latin1'), '');
}

function allowed(root: string, what: 'Cpus' | 'Mems'): number[] {
  const line = new RegExp(`^${what}_allowed_list:(.*)$`, 'm');
  return numbersIn(line.exec(textOf(root, 'proc/self/status'))?.[1] ?? '');
}

export const allowedCpus = (root: string): number[] => allowed(root, 'Cpus');

/** By the file that lists a CPU's siblings: their first. The job asks for hundreds of CPUs every few seconds. */
const firstSiblings = new Map<string, number>();

function coreOf(root: string, cpu: number): number {
  const file = join(root, `sys/devices/system/cpu/cpu${cpu}/topology/thread_siblings_list`);
  return firstSiblings.getOrInsertComputed(file, () => numbersIn(textOf(file))[0] ?? cpu);
}

/** The nodes with CPUs that the daemon may use, also those without memory; none unless there are several. */
export function readHostNodes(root: string): HostNode[] {
  const folder = join(root, 'sys/devices/system/node');
  const withCpus = numbersIn(textOf(folder, 'has_cpu'));
  if (withCpus.length < 2) return [];
  const [usable, mems] = [new Set(allowedCpus(root)), allowed(root, 'Mems')];
  const nodes = withCpus
    .map((id) => {
      const text = (file: string): string => textOf(folder, `node${id}`, file);
      const pool = `hugepages/hugepages-${hugepageBytes / 1024}kB`;
      const bytes = (name: string): number =>
        mems.includes(id) ? hugepageBytes * Number(text(`${pool}/${name}_hugepages`)) : 0;
      const cpus = numbersIn(text('cpulist')).filter((cpu) => usable.has(cpu));
      const cores = new Set(cpus.map((cpu) => coreOf(root, cpu))).size;
      return { id, cpus, cores, hugeBytes: bytes('nr'), freeHugeBytes: bytes('free') };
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

/** The mean number of busy threads for each core of the node, between two readings. Above 1, threads share cores. */
export function coreLoad({ cpus, cores }: HostNode, before: CpuTimes, after: CpuTimes): number {
  let [all, idle] = [0, 0];
  for (const cpu of cpus) {
    const [from, to] = [before.get(cpu), after.get(cpu)];
    if (from === undefined || to === undefined) continue;
    all += to.all - from.all;
    idle += to.idle - from.idle;
  }
  return all > 0 ? ((1 - idle / all) * cpus.length) / cores : 0;
}
