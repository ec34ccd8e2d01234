// Estimates how much the element below a layer grows when the layer is merged into it. The layer's tables tell which
// blocks are written, and an even sample of those tells which share of them has no space below yet.

import { BlockSample } from '../storage/block-sample.ts';
import { clusterBytes, l2EntryBytes } from './layer-image.ts';
import { clustersPerTable, type ImageReader, tableOffsets, view } from './layer-tables.ts';

const blockBytes = 4096;
const blocksPerCluster = clusterBytes / blockBytes;

/** Offsets and lengths are multiples of 4 KiB. */
interface ObjectReader extends ImageReader {
  emptyBytes(offset: number, length: number): Promise<number>;
}

export interface MergeObjects {
  readonly layer: ObjectReader;
  readonly below: ObjectReader;
  /** The size of `below` if it is the raw base; null if it is a layer. */
  readonly baseBytes: number | null;
  /** QEMU merges the top of a chain in pieces of 64 KiB, and keeps zeros sparse. Of another layer it writes the zeros. */
  readonly isTop: boolean;
}

export async function estimateMergeBytes(objects: MergeObjects): Promise<number> {
  const sample = await writtenBlocks(objects);
  const hasSpace = await allocationBelow(objects);
  return sample.bytesWhere(async (block) => !(await hasSpace(block)));
}

async function writtenBlocks({ layer, isTop }: MergeObjects): Promise<BlockSample> {
  const sample = new BlockSample();
  for (const [index, offset] of (await tableOffsets(layer)).entries()) {
    if (offset === 0) continue;
    const table = await view(layer, offset, clusterBytes);
    for (let entry = 0; entry < clustersPerTable; entry += 1) {
      const { data, zeros } = bitmapsAt(table, entry * l2EntryBytes);
      const halves = (data & 0xffff && 0xffff) | (data >>> 16 && 0xffff_0000);
      let block = (index * clustersPerTable + entry) * blocksPerCluster;
      for (let bits = isTop ? halves : data | zeros; bits !== 0; bits >>>= 1, block += 1) {
        if ((bits & 1) === 1) sample.add(block);
      }
    }
  }
  return sample;
}

async function allocationBelow({
  below,
  baseBytes,
}: MergeObjects): Promise<(block: number) => Promise<boolean>> {
  if (baseBytes !== null) {
    return async (block) =>
      block * blockBytes < baseBytes &&
      (await below.emptyBytes(block * blockBytes, blockBytes)) === 0;
  }
  const tables = await tableOffsets(below);
  return async (block) => {
    const cluster = Math.floor(block / blocksPerCluster);
    const table = tables[Math.floor(cluster / clustersPerTable)] ?? 0;
    if (table === 0) return false;
    const at = table + (cluster % clustersPerTable) * l2EntryBytes;
    const page = await view(below, at - (at % blockBytes), blockBytes);
    return ((bitmapsAt(page, at % blockBytes).data >>> (block % blocksPerCluster)) & 1) === 1;
  };
}

function bitmapsAt(table: DataView, entryOffset: number): { data: number; zeros: number } {
  return { zeros: table.getUint32(entryOffset + 8), data: table.getUint32(entryOffset + 12) };
}
