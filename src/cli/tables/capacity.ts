// The load of a host and the cluster's tolerance, as parts of other views. An older daemon sends neither.

import { reserveText } from '../../model/ha/capacity.ts';
import { roundSize } from '../../model/quantities.ts';
import type { ClusterReply, HostReply } from '../../schema/cluster/cluster.ts';
import type { Io } from '../shell/io.ts';

export function loadCells({ load, cpus, memoryBytes }: HostReply): [string, string] {
  if (load == null) return ['-', '-'];
  return [percent(load.cpus, cpus), percent(load.memoryBytes, memoryBytes)];
}

export function loadRows(host: HostReply): [string, string][] {
  if (host.load == null) return [];
  const [cpu, memory] = loadCells(host);
  const { cpus, memoryBytes } = host.load;
  return [
    [
      'Guest load',
      `${cpus.toFixed(2)} CPUs (${cpu}), ${roundSize(memoryBytes)} of memory (${memory})`,
    ],
  ];
}

export function toleranceRows(io: Io, { tolerance }: ClusterReply): [string, string][] {
  if (tolerance === undefined) return [];
  const { hostFailures, isExact, limit } = tolerance;
  const count = `${isExact ? '' : 'at least '}${reserveText(hostFailures)}`;
  const styled = hostFailures === 0 ? io.style('yellow', count) : count;
  return [['Tolerates', limit === null ? styled : `${styled}; ${limit}`]];
}

function percent(used: number, total: number): string {
  return total > 0 ? `${Math.round((100 * used) / total)}%` : '-';
}
