// Translates ranges of a layer's object into those of the guest's disk that depend on them. The tables only map the other way,
// so they are searched.

import { isError } from '../errors.ts';
import { limits } from '../limits.ts';
import { clusterBytes, isLayerHeader, l2EntryBytes } from './layer-image.ts';
import {
  clustersPerTable,
  type ImageReader,
  offsetIn,
  tableOffsets,
  tableSpanBytes,
  view,
} from './layer-tables.ts';

const { blockBytes } = limits;

/** An offset and a length. */
type Range = readonly [number, number];

/** `ranges` are whole blocks, in ascending order. A block of an L2 table stands for all that it maps. A block that no table
 * names yields nothing: it is free, or has reference counts, or QEMU has not written its entry yet. Rejects if the header or
 * the L1 table is unreadable. */
export async function guestRanges(image: ImageReader, ranges: readonly Range[]): Promise<Range[]> {
  const header = await view(image, 0, blockBytes);
  if (!isLayerHeader(header)) return [];
  const diskBytes = Number(header.getBigUint64(24));
  const found: Range[] = [];
  let leftBytes = ranges.reduce((sum, [, length]) => sum + length, 0);
  /** Each byte of the layer's cluster at `cluster` stands for `scale` bytes of the guest's disk, from `guest` on. */
  function match(cluster: number, guest: number, scale: number): void {
    for (const [offset, length] of ranges) {
      if (offset >= cluster + clusterBytes) return;
      const from = Math.max(offset, cluster);
      const bytes = Math.min(offset + length, cluster + clusterBytes) - from;
      if (bytes <= 0) continue;
      leftBytes -= bytes;
      const start = guest + (from - cluster) * scale;
      if (start < diskBytes) found.push([start, Math.min(bytes * scale, diskBytes - start)]);
    }
  }
  for (const [index, table] of (await tableOffsets(image)).entries()) {
    if (table === 0 || leftBytes === 0) continue;
    match(table, index * tableSpanBytes, clusterBytes / l2EntryBytes);
    const entries = await readableEntries(image, table);
    for (let entry = 0; entry < clustersPerTable; entry += 1) {
      const cluster = offsetIn(entries, entry * l2EntryBytes);
      if (cluster !== 0) match(cluster, index * tableSpanBytes + entry * clusterBytes, 1);
    }
  }
  return found;
}

/** The L2 table at this offset, with empty entries in the place of unreadable ones. */
async function readableEntries(image: ImageReader, table: number): Promise<DataView> {
  const whole = await view(image, table, clusterBytes).catch(nullIfBad);
  if (whole !== null) return whole;
  const bytes = new Uint8Array(clusterBytes);
  for (let at = 0; at < clusterBytes; at += blockBytes)
    bytes.set((await image.read(table + at, blockBytes).catch(nullIfBad)) ?? [], at);
  return new DataView(bytes.buffer);
}

function nullIfBad(error: unknown): null {
  if (!isError(error, 'bad-block')) throw error;
  return null;
}
