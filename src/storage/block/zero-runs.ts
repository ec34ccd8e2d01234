// Zero detection. Runs of zeros need not be sent or stored. The data is checked in grains that are aligned to the disk,
// because a small hole saves no time.

import { limits } from '../../model/limits.ts';

export interface Run {
  /** Within the bytes. */
  readonly at: number;
  readonly length: number;
  readonly isZero: boolean;
}

/** One grain costs about 10 us to check, and a hole of this size saves an operation of the disk. */
export const grainBytes = 64 * 1024;

/** A copy of a thin replica must take no more space than its source, in which a single block may lie between holes. */
export function copyGrainBytes(isThin: boolean): number {
  return isThin ? limits.blockBytes : grainBytes;
}

/** Splits `bytes`, which lie at `offset` of the disk, into runs of zeros and of data, in order. Runs that follow each
 * other differ. No bytes give no runs. */
export function zeroRuns(bytes: Uint8Array, offset: number, grain = grainBytes): Run[] {
  const runs: Run[] = [];
  let at = 0;
  while (at < bytes.length) {
    const length = Math.min(bytes.length - at, grain - ((offset + at) % grain));
    const isZero = isAllZero(bytes, at, length);
    const last = runs.at(-1);
    if (last?.isZero === isZero) runs[runs.length - 1] = { ...last, length: last.length + length };
    else runs.push({ at, length, isZero });
    at += length;
  }
  return runs;
}

/** Compares aligned words of four bytes, which is four times as fast. Most data ends this at once. */
export function isAllZero(bytes: Uint8Array, from: number, length: number): boolean {
  const end = from + length;
  let at = from;
  for (; at < end && (bytes.byteOffset + at) % 4 !== 0; at += 1) if (bytes[at] !== 0) return false;
  if (at === end) return true;
  const words = new Int32Array(bytes.buffer, bytes.byteOffset + at, Math.floor((end - at) / 4));
  if (equalWords(words, 0) < words.length) return false;
  for (at += 4 * words.length; at < end; at += 1) if (bytes[at] !== 0) return false;
  return true;
}

/** How many of the first words equal this one. */
export function equalWords(words: Int32Array, word: number): number {
  const { length } = words;
  let count = 0;
  for (; count + 4 <= length; count += 4) {
    const first = ((words[count] as number) ^ word) | ((words[count + 1] as number) ^ word);
    const second = ((words[count + 2] as number) ^ word) | ((words[count + 3] as number) ^ word);
    if ((first | second) !== 0) break;
  }
  while (count < length && words[count] === word) count += 1;
  return count;
}
