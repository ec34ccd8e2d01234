// The write-intent bitmap of one component (as Linux md's): one bit per region, durable before the data of a write to
// the region, cleared only when every component of the blueprint holds the data durably. So the set bits always cover
// where replicas may differ.

import { type DiskError, type DiskFile, type Done } from '../../ports/disk.ts';
import { RegionSet } from '../block/region-set.ts';

export interface WriteIntent {
  /** Calls back when the bits of these regions are durably set; at once if they are. */
  set(first: number, last: number, done: Done): void;
  /** Clears bits. This becomes durable some time later, since a bit that stays set does no harm. */
  clear(regions: RegionSet): void;
  /** Makes cleared bits durable now, if possible. */
  writeOut(): void;
  regions(): RegionSet;
}

/** The bitmap is written in pages. That of a large disk is megabytes, too much to write for one more bit. A page stands
 * for 32 GiB of data. */
const pageBytes = 4096;
const pageOf = (region: number) => Math.floor(region / 8 / pageBytes);

export function createWriteIntent(
  file: DiskFile,
  fileOffset: number,
  bits: Uint8Array,
): WriteIntent {
  /** Bits that are known to be set durably in the file; `bits` may be ahead of it, in both directions. At first none is
   * known to be: what was read may have been written but not synced. */
  const durable = new Uint8Array(bits.length);
  /** Pages that may differ from those in the file. */
  const changed = new Set<number>();
  let waiting: Done[] = [];
  let writing = false;

  const has = (map: Uint8Array, region: number) =>
    ((map[region >> 3] as number) & (1 << (region & 7))) !== 0;

  function allDurable(first: number, last: number): boolean {
    for (let region = first; region <= last; region += 1) {
      if (!has(durable, region) || !has(bits, region)) return false;
    }
    return true;
  }

  function writeOut(): void {
    if (writing || changed.size === 0) return;
    writing = true;
    const batch = waiting;
    waiting = [];
    const pages = [...changed];
    changed.clear();
    const images = pages.map((page) => bits.slice(page * pageBytes, (page + 1) * pageBytes));
    // While a cleared bit is on its way to the file it has left the in-sync set as durably set.
    eachByte((at, byte) => (durable[at] = (durable[at] as number) & byte));
    const finish = (error: DiskError | null) => {
      writing = false;
      if (error === null) eachByte((at, byte) => (durable[at] = (durable[at] as number) | byte));
      else for (const page of pages) changed.add(page);
      for (const done of batch) done(error);
      if (waiting.length > 0) writeOut();
    };
    let missing = pages.length;
    let failure: DiskError | null = null;
    for (const [index, image] of images.entries()) {
      file.write(fileOffset + (pages[index] as number) * pageBytes, [image], (error) => {
        failure ??= error;
        missing -= 1;
        if (missing > 0) return;
        if (failure !== null) finish(failure);
        else file.sync(finish);
      });
    }

    function eachByte(change: (at: number, byte: number) => void): void {
      for (const [index, image] of images.entries()) {
        const from = (pages[index] as number) * pageBytes;
        for (let at = 0; at < image.length; at += 1) change(from + at, image[at] as number);
      }
    }
  }

  return {
    set(first, last, done) {
      for (let region = first; region <= last; region += 1) {
        bits[region >> 3] = (bits[region >> 3] as number) | (1 << (region & 7));
      }
      // This holds even while a write is under way: `durable` then has only bits that the write's image has, too.
      if (allDurable(first, last)) {
        done(null);
        return;
      }
      for (let page = pageOf(first); page <= pageOf(last); page += 1) changed.add(page);
      waiting.push(done);
      writeOut();
    },
    clear({ bytes }) {
      for (let index = 0; index < Math.min(bits.length, bytes.length); index += 1) {
        if (((bits[index] as number) & (bytes[index] as number)) === 0) continue;
        bits[index] = (bits[index] as number) & ~(bytes[index] as number);
        changed.add(pageOf(8 * index));
      }
    },
    writeOut,
    regions: () => new RegionSet(bits.slice()),
  };
}
