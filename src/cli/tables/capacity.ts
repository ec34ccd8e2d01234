// The load of a host and the cluster's tolerance, as parts of other views. An older daemon sends neither.

import { reserveText } from '../../model/ha/capacity.ts';
import { roundSize } from '../../model/quantities.ts';
import type { ClusterReply, HostReply } from '../../schema/cluster/cluster.ts';
import type { Io } from '../shell/io.ts';

export function loadCells({ load, cpus, memoryBytes }: HostReply): Record<'CPU%' | 'MEM%', string> {
  if (load == null) return { 'CPU%': '-', 'MEM%': '-' };
  return { 'CPU%': percent(load.cpus, cpus), 'MEM%': percent(load.memoryBytes, memoryBytes) };
}

export function loadText({ load, cpus, memoryBytes }: HostReply): string | null {
  if (load == null) return null;
  const cpu = `${load.cpus.toFixed(2)} CPUs (${percent(load.cpus, cpus)})`;
  return `${cpu}, ${roundSize(load.memoryBytes)} of memory (${percent(load.memoryBytes, memoryBytes)})`;
}

export function toleranceText(io: Io, { tolerance }: ClusterReply): string | null {
  if (tolerance === undefined) return null;
  const { hostFailures, isExact, limit } = tolerance;
  const count = `${isExact ? '' : 'at least '}${reserveText(hostFailures)}`;
  const styled = hostFailures === 0 ? io.style('yellow', count) : count;
  return limit === null ? styled : `${styled}; ${limit}`;
}

function percent(used: number, total: number): string {
  return total > 0 ? `${Math.round((100 * used) / total)}%` : '-';
}
