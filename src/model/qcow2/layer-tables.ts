// Reads the tables of a layer (`layer-image.ts`), which say where it has data.

import { clusterBytes, l2EntryBytes } from './layer-image.ts';

const blockBytes = 4096;
export const clustersPerTable = clusterBytes / l2EntryBytes;
export const tableSpanBytes = clustersPerTable * clusterBytes;
/** The most L2 tables that one search reads. */
const maxTables = 16;

/** Offsets and lengths are multiples of 4 KiB. */
export interface ImageReader {
  read(offset: number, length: number): Promise<Uint8Array>;
}

/** Where the L2 tables are; 0 for one that does not exist. */
export async function tableOffsets(image: ImageReader): Promise<Float64Array> {
  const header = await view(image, 0, blockBytes);
  const offsets = new Float64Array(header.getUint32(36));
  const tableBytes = Math.ceil((offsets.length * 8) / blockBytes) * blockBytes;
  const table = await view(image, Number(header.getBigUint64(40)), tableBytes);
  for (let index = 0; index < offsets.length; index += 1) {
    offsets[index] = offsetIn(table, index * 8);
  }
  return offsets;
}

/** Where in the layer the entry of an L1 or L2 table points. */
export function offsetIn(table: DataView, at: number): number {
  const [high, low] = [table.getUint32(at), table.getUint32(at + 4)];
  return (high & 0x00ff_ffff) * 2 ** 32 + low - (low % 512);
}

export async function view(image: ImageReader, offset: number, length: number): Promise<DataView> {
  const bytes = await image.read(offset, length);
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Finds the gaps of a layer: the clusters that have no space in it, and so read as zeros or from below. It keeps what it
 * has read, so it says nothing about clusters that are written after its first call. */
export class LayerGaps {
  readonly #image: ImageReader;
  #offsets: Promise<Float64Array> | null = null;
  #table: { readonly index: number; readonly entries: Promise<DataView> } | null = null;
  #gap = { start: 0, end: 0 };

  constructor(image: ImageReader) {
    this.#image = image;
  }

  /** How many bytes from `offset` on are known to be a gap; Infinity if all are. Rejects if a table is unreadable. */
  async lengthAt(offset: number): Promise<number> {
    if (offset < this.#gap.start || offset >= this.#gap.end)
      this.#gap = { start: offset, end: await this.#search(offset) };
    return Math.max(0, this.#gap.end - offset);
  }

  async #search(offset: number): Promise<number> {
    const offsets = await (this.#offsets ??= tableOffsets(this.#image));
    let tables = 0;
    for (let index = Math.floor(offset / tableSpanBytes); index < offsets.length; index += 1) {
      if (offsets[index] === 0) continue;
      const start = index * tableSpanBytes;
      if (tables++ === maxTables) return start;
      if (this.#table?.index !== index)
        this.#table = { index, entries: view(this.#image, offsets[index] as number, clusterBytes) };
      const entries = await this.#table.entries;
      const first = Math.max(0, Math.floor((offset - start) / clusterBytes));
      for (let cluster = first; cluster < clustersPerTable; cluster += 1)
        if (hasSpace(entries, cluster * l2EntryBytes)) return start + cluster * clusterBytes;
    }
    return Number.POSITIVE_INFINITY;
  }
}

/** Whether an entry has anything but the bits that mark subclusters as zeros. */
function hasSpace(entries: DataView, at: number): boolean {
  return (entries.getInt32(at) | entries.getInt32(at + 4) | entries.getInt32(at + 12)) !== 0;
}
