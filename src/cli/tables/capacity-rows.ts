// The cluster's capacity, as rows of its status. The member of a project gets none.

import { trendOf } from '../../model/monitoring/forecast-text.ts';
import { roundSize } from '../../model/quantities.ts';
import type { ClusterReply } from '../../schema/cluster/cluster.ts';
import type { Io } from '../shell/io.ts';
import type { Pair } from '../shell/tables.ts';

type Space = { readonly usedBytes: number; readonly totalBytes: number };

const percentText = ({ usedBytes, totalBytes }: Space): string =>
  `${Math.floor((100 * usedBytes) / Math.max(1, totalBytes))}%`;

const usedText = (space: Space): string =>
  `${roundSize(space.usedBytes)} of ${roundSize(space.totalBytes)} used (${percentText(space)})`;

export function capacityRows(io: Io, { capacity }: Pick<ClusterReply, 'capacity'>): Pair[] {
  if (capacity === undefined) return [];
  const { memory, storage } = capacity;
  const memoryRow: Pair = ['Memory', memory.totalBytes > 0 ? usedText(memory) : null];
  const { fullest } = storage;
  if (fullest === null) return [memoryRow];
  const most =
    percentText(fullest) === percentText(storage)
      ? ''
      : `; the fullest device is ${fullest.device} of ${fullest.host} (${percentText(fullest)})`;
  const { headline, detail, isUrgent } = trendOf(storage);
  const outlook = detail === null ? headline : `${headline}: ${detail}`;
  return [
    memoryRow,
    ['Storage', usedText(storage) + most],
    ['Storage trend', isUrgent ? io.style('yellow', outlook) : outlook],
  ];
}
