// The format of the checksum log. A record is a sequence of 32-bit words in the byte order of the machine, which the file
// never leaves: the fields below, then one section for each page of the table that has changed.
//
// A section has the page's number, its digest afterwards, its own length in words, and runs of entries. A run begins with
// a word that has its first position in the upper half and its length in the lower.

import type { LocalDisk } from '../../../ports/disk.ts';
import { bytesOf, entriesPerPage } from '../../block/entries.ts';
import type { PageChange } from './table.ts';

const magic = 0x48464c31; // "HFL1"
const at = {
  magic: 0,
  /** Of all that follows it. */
  crc: 1,
  words: 2,
  owner: 3,
  previous: 4,
  generation: 5,
  headSequence: 6,
  root: 7,
  // These take two words each.
  version: 8,
  confirmed: 10,
  marksSequence: 12,
} as const;
export const recordHeaderWords = 14;
const sectionHeaderWords = 3;

export interface RecordFields {
  /** See `ownerOf`. */
  readonly owner: number;
  /** The checksum of the record before it. */
  readonly previous: number;
  readonly generation: number;
  /** How far the header and the bitmap had durably come. An older `.head` file has lower numbers. */
  readonly headSequence: number;
  readonly marksSequence: number;
  /** The root of the summary after this record. */
  readonly root: number;
  /** See `Versions`. */
  readonly version: number;
  readonly confirmed: number;
}

export interface LogRecord extends RecordFields {
  readonly crc: number;
  readonly bytes: number;
  readonly sections: Uint32Array;
}

export const pageOf = (sections: Uint32Array, from = 0): number => sections[from] as number;
export const digestIn = (sections: Uint32Array, from = 0): number => sections[from + 1] as number;
export const wordsOf = (sections: Uint32Array, from = 0): number => sections[from + 2] as number;
/** A copy of a section in memory may have a link in place of its digest. */
export const linkIn = (sections: Uint32Array, from: number): number => digestIn(sections, from);
export function linkSection(sections: Uint32Array, from: number, link: number): void {
  sections[from + 1] = link;
}

/** The longest section has a run for every other entry. */
const scratch = new Uint32Array(sectionHeaderWords + entriesPerPage + 1);

export function encodeSection({ index, entries, digest, changed }: PageChange): Uint32Array {
  let end = sectionHeaderWords;
  let [runAt, next] = [0, -1];
  for (let word = 0; word < changed.length; word += 1) {
    for (let bits = (changed[word] as number) | 0; bits !== 0; bits &= bits - 1) {
      const position = 32 * word + 31 - Math.clz32(bits & -bits);
      if (position !== next) {
        runAt = end++;
        scratch[runAt] = position << 16;
      }
      scratch[runAt] = (scratch[runAt] as number) + 1;
      scratch[end++] = entries[position] as number;
      next = position + 1;
    }
  }
  scratch[0] = index;
  scratch[1] = digest;
  scratch[2] = end;
  return scratch.slice(0, end);
}

export function applySection(sections: Uint32Array, from: number, entries: Uint32Array): void {
  const end = from + wordsOf(sections, from);
  for (let word = from + sectionHeaderWords; word < end;) {
    const run = sections[word++] as number;
    for (let position = run >>> 16, left = run & 0xffff; left > 0; left -= 1)
      entries[position++] = sections[word++] as number;
  }
}

export function encodeRecord(
  fields: RecordFields,
  sections: readonly Uint32Array[],
  crc32: LocalDisk['crc32'],
): { readonly words: Uint32Array; readonly crc: number } {
  const words = new Uint32Array(sections.reduce((sum, one) => sum + one.length, recordHeaderWords));
  words[at.magic] = magic;
  words[at.words] = words.length;
  for (const name of narrow) words[at[name]] = fields[name];
  for (const name of wide) {
    words[at[name]] = fields[name];
    words[at[name] + 1] = fields[name] / 2 ** 32;
  }
  let end = recordHeaderWords;
  for (const section of sections) {
    words.set(section, end);
    end += section.length;
  }
  const crc = crc32(bytesOf(words.subarray(at.words)));
  words[at.crc] = crc;
  return { words, crc };
}

const narrow = ['owner', 'previous', 'generation', 'headSequence', 'root'] as const;
const wide = ['version', 'confirmed', 'marksSequence'] as const;

/** Whether this record was begun at this byte of a segment, whatever has become of it. */
export function hasRecordStart(
  segment: Uint32Array,
  offset: number,
  { owner, previous, generation }: Pick<RecordFields, 'owner' | 'previous' | 'generation'>,
): boolean {
  const word = (index: number): number | undefined => segment[offset / 4 + index];
  const isLinked = word(at.magic) === magic && word(at.previous) === previous;
  return isLinked || (word(at.owner) === owner && word(at.generation) === generation);
}

/** The byte up to which `decodeRecord` looks, even if the segment ends before. */
export function recordEnd(segment: Uint32Array, offset: number): number {
  const length = segment[offset / 4] === magic ? (segment[offset / 4 + at.words] ?? 0) : 0;
  return offset + 4 * Math.max(recordHeaderWords, length);
}

/** The record at this byte of a segment, if a whole one is there. */
export function decodeRecord(
  segment: Uint32Array,
  offset: number,
  crc32: LocalDisk['crc32'],
): LogRecord | null {
  const from = offset / 4;
  const length = segment[from + at.words] ?? 0;
  if (segment[from] !== magic || length < recordHeaderWords || from + length > segment.length)
    return null;
  const words = segment.subarray(from, from + length);
  const word = (index: number): number => words[index] as number;
  const twoWords = (index: number): number => word(index) + word(index + 1) * 2 ** 32;
  if (crc32(bytesOf(words.subarray(at.words))) !== word(at.crc)) return null;
  return {
    crc: word(at.crc),
    bytes: 4 * length,
    owner: word(at.owner),
    previous: word(at.previous),
    generation: word(at.generation),
    headSequence: word(at.headSequence),
    root: word(at.root),
    version: twoWords(at.version),
    confirmed: twoWords(at.confirmed),
    marksSequence: twoWords(at.marksSequence),
    sections: words.subarray(recordHeaderWords),
  };
}
