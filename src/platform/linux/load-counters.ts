// The counters of the whole machine, from procfs (see proc(5)). Only disks and network cards with hardware behind them
// count, because partitions, RAID, bridges, bonds and taps see the same bytes again.

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { LoadCounters } from '../../ports/hypervisor/load.ts';

const tickMs = 10;
const sectorBytes = 512;
/** The columns user, nice, system, irq, softirq and steal. The first two include the time of guests. */
const busyColumns = [1, 2, 3, 6, 7, 8];
/** One path to an NVMe namespace, which has a line of its own too. */
const nvmePath = /^nvme\d+c\d+n/;

export async function loadCounters(root = ''): Promise<LoadCounters> {
  const table = async (name: string): Promise<string[][]> => {
    const text = await readFile(`${root}/proc/${name}`, 'latin1').catch(() => '');
    return text.split('\n').map((line) => line.trim().split(/[\s:]+/, 11));
  };
  const isHardware = (kind: string, name = ''): boolean =>
    !nvmePath.test(name) && existsSync(`${root}/sys/class/${kind}/${name}/device`);
  const cpus = (await table('stat')).filter(([name = '']) => /^cpu\d/.test(name));
  const disks = (await table('diskstats')).filter((row) => isHardware('block', row[2]));
  const cards = (await table('net/dev')).filter((row) => isHardware('net', row[0]));
  const memory = new Map((await table('meminfo')).map(([key, kib]) => [key, Number(kib) * 1024]));
  const [totalBytes, availableBytes] = [memory.get('MemTotal'), memory.get('MemAvailable')];
  return {
    cpuMs: sum(cpus, busyColumns, tickMs / cpus.length),
    readBytes: sum(disks, [5], sectorBytes),
    writtenBytes: sum(disks, [9], sectorBytes),
    receivedBytes: sum(cards, [1], 1),
    transmittedBytes: sum(cards, [9], 1),
    memory: totalBytes && availableBytes !== undefined ? { totalBytes, availableBytes } : null,
  };
}

function sum(rows: readonly string[][], columns: readonly number[], unit: number): number | null {
  const values = rows.flatMap((row) => columns.map((column) => Number(row[column] ?? 0)));
  return rows.length === 0 ? null : unit * values.reduce((total, value) => total + value);
}
