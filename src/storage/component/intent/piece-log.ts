// The piece log as it is stored. An entry narrows down one set bit of the write-intent bitmap: it says that the region's
// data and checksums are durable, which of its pieces were written since the bit was set, and whether it is equal on
// all in-sync replicas. An entry must be durably gone before the region is written again. One that is missing only
// costs time.
//
// A page has 4 KiB: magic, page number and CRC-32 of the rest (32 bits each, big-endian), a mask of 16 bits for each of
// 1,024 regions (0: no entry), and a bit for each that says "equal". In format 2 the CRC begins with the owner.

import { crc32 } from '../../../model/primitives/crc32.ts';
import type { DiskFile } from '../../../ports/disk.ts';
import { readFrom } from '../../../ports/disk-calls.ts';
import { regionsPerPage } from '../../block/piece-map.ts';
import { RegionSet } from '../../block/region-set.ts';
import { isAllZero } from '../../block/zero-runs.ts';
import { pieceLogOffset } from '../layout.ts';
import type { PageWrite } from './page-writer.ts';

const pageBytes = 4096;
const pagesPerRead = 256;
/** Pages that only gain entries join a batch in this number, because guests' writes wait for it. */
const maxBacklogPerBatch = 64;
const magic = 0x48465031; // "HFP1"
const masksAt = 12;
const equalAt = masksAt + 2 * regionsPerPage;
const usedBytes = equalAt + regionsPerPage / 8;

export interface Entry {
  readonly region: number;
  readonly pieces: number;
  readonly isEqual: boolean;
}

export class PieceLog {
  /** Regions for which the device may have an entry. */
  readonly #stored = new RegionSet();
  /** Pages that the file has space for. */
  readonly #allocated = new Set<number>();
  /** Pages that writes wait for, and others that have changed. */
  readonly #revoked = new Set<number>();
  readonly #backlog = new Set<number>();

  readonly #offset: number;
  readonly #seed: number;

  /** `owner`: null in format 1. */
  constructor(owner: number | null) {
    this.#offset = pieceLogOffset[owner === null ? 1 : 2];
    this.#seed = owner ?? 0;
  }

  async load(file: DiskFile, found: (entry: Entry) => void): Promise<void> {
    const pages = Math.ceil((file.sizeBytes - this.#offset) / pageBytes);
    for (let first = 0; first < pages; first += pagesPerRead) {
      const bytes = new Uint8Array(Math.min(pagesPerRead, pages - first) * pageBytes);
      await readFrom(file, this.#offset + first * pageBytes, bytes);
      for (let at = 0; at < bytes.length; at += pageBytes) {
        if (isAllZero(bytes, at, pageBytes)) continue;
        const page = first + at / pageBytes;
        // After a failed sync the device may have more entries than were read, so the page is rewritten before any of
        // its regions is.
        this.#stored.addRange(page * regionsPerPage, (page + 1) * regionsPerPage);
        this.#allocated.add(page);
        const stored = bytes.subarray(at, at + pageBytes);
        for (const entry of decodePage(page, stored, this.#seed)) found(entry);
      }
    }
  }

  mayHave(region: number): boolean {
    return this.#stored.has(region);
  }

  get hasBacklog(): boolean {
    return this.#backlog.size > 0;
  }

  /** The next batch removes the region's entry. */
  revoke(region: number): void {
    this.#revoked.add(Math.floor(region / regionsPerPage));
  }

  /** These regions get entries, sooner or later. */
  add(regions: RegionSet): void {
    for (const page of regions.pages(regionsPerPage)) this.#backlog.add(page);
  }

  /** Returns the pages for a batch, with the entries that they are to have. */
  takeWrites(entriesOf: (first: number, end: number) => Entry[]): PageWrite[] {
    const most = this.#revoked.size + maxBacklogPerBatch;
    for (const page of this.#backlog) if (this.#revoked.add(page).size >= most) break;
    const pages = [...this.#revoked];
    this.#revoked.clear();
    for (const page of pages) this.#backlog.delete(page);
    return pages.flatMap((page): PageWrite[] => {
      const [first, end] = [page * regionsPerPage, (page + 1) * regionsPerPage];
      const entries = entriesOf(first, end);
      if (entries.length === 0 && this.#stored.next(first, end) === null) return [];
      const offset = this.#offset + page * pageBytes;
      if (!this.#allocated.has(page)) return [this.#allocation(page, offset)];
      const note = () => {
        for (const { region } of entries) this.#stored.add(region);
      };
      note();
      const landed: PageWrite['landed'] = (error) => {
        if (error !== null) return;
        this.#stored.deleteRange(first, end);
        note();
      };
      return [{ offset, bytes: encodePage(page, entries, this.#seed), landed }];
    });
  }

  /** The pages of a new file. */
  encodeAll(
    regions: RegionSet,
    entriesOf: (first: number, end: number) => Entry[],
  ): { offset: number; bytes: Uint8Array }[] {
    return [...regions.pages(regionsPerPage)].map((page) => {
      const entries = entriesOf(page * regionsPerPage, (page + 1) * regionsPerPage);
      const offset = this.#offset + page * pageBytes;
      return { offset, bytes: encodePage(page, entries, this.#seed) };
    });
  }

  /** A new page is first written without entries, so that removing one never needs space on a full device. */
  #allocation(page: number, offset: number): PageWrite {
    const landed: PageWrite['landed'] = (error) => {
      if (error !== null) return;
      this.#allocated.add(page);
      this.#backlog.add(page);
    };
    return { offset, bytes: encodePage(page, [], this.#seed), landed };
  }
}

function encodePage(page: number, entries: readonly Entry[], seed: number): Uint8Array {
  const bytes = new Uint8Array(pageBytes);
  const view = new DataView(bytes.buffer);
  for (const { region, pieces, isEqual } of entries) {
    const index = region % regionsPerPage;
    const at = equalAt + (index >>> 3);
    view.setUint16(masksAt + 2 * index, pieces);
    if (isEqual) bytes[at] = (bytes[at] as number) | (1 << (index & 7));
  }
  view.setUint32(0, magic);
  view.setUint32(4, page);
  view.setUint32(8, crc32(bytes.subarray(masksAt, usedBytes), seed));
  return bytes;
}

/** A page that is torn or corrupt has no entries. */
function decodePage(page: number, bytes: Uint8Array, seed: number): Entry[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (view.getUint32(0) !== magic || view.getUint32(4) !== page) return [];
  if (view.getUint32(8) !== crc32(bytes.subarray(masksAt, usedBytes), seed)) return [];
  const entries: Entry[] = [];
  for (let index = 0; index < regionsPerPage; index += 1) {
    const pieces = view.getUint16(masksAt + 2 * index);
    const isEqual = (view.getUint8(equalAt + (index >>> 3)) & (1 << (index & 7))) !== 0;
    if (pieces !== 0) entries.push({ region: page * regionsPerPage + index, pieces, isEqual });
  }
  return entries;
}
