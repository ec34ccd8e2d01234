// The load of a host and the cluster's tolerance, as parts of other views.

import { reserveText } from '../../model/ha/capacity.ts';
import { loadLevel } from '../../model/monitoring/load-level.ts';
import { roundSize } from '../../model/quantities.ts';
import type { ClusterReply, HostReply } from '../../schema/cluster/cluster.ts';
import { type Cell, dataCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';

export function loadCells(
  io: Io,
  { load, cpus, memoryBytes }: HostReply,
): Record<'CPU%' | 'MEM%', Cell> {
  const cell = (used: number | undefined, total: number): Cell =>
    used === undefined || total <= 0
      ? '-'
      : dataCell(percent(io, used, total), { '*': Math.round((100 * used) / total) });
  return {
    'CPU%': cell(load?.cpus, cpus),
    'MEM%': cell(load?.memoryBytes, memoryBytes),
  };
}

export function loadText(io: Io, { load, cpus, memoryBytes }: HostReply): string | null {
  if (load == null) return null;
  const cpu = `${load.cpus.toFixed(2)} CPUs (${percent(io, load.cpus, cpus)})`;
  return `${cpu}, ${roundSize(load.memoryBytes)} of memory (${percent(io, load.memoryBytes, memoryBytes)})`;
}

export function toleranceText(io: Io, { tolerance }: ClusterReply): string | null {
  if (tolerance === undefined) return null;
  const { hostFailures, isExact, limit } = tolerance;
  const count = `${isExact ? '' : 'at least '}${reserveText({ hostFailures })}`;
  const styled = hostFailures === 0 ? io.style('yellow', count) : count;
  return limit === null ? styled : `${styled}; ${limit}`;
}

/** A high load has a word, for output without colours. */
function percent(io: Io, used: number, total: number): string {
  if (total <= 0) return '-';
  const [text, level] = [`${Math.round((100 * used) / total)}%`, loadLevel(used / total)];
  return level === 'normal'
    ? text
    : io.style(level === 'high' ? 'yellow' : 'red', `${text} ${level}`);
}
