// Reads the kinds of single values that all files share. Each function returns the value, or reports a problem and
// returns undefined.

import { limits } from '../model/limits.ts';
import {
  booleanSyntax,
  durationSyntax,
  parseBoolean,
  type Reading,
  readDuration,
  readSize,
  type SizeRange,
  sizeNote,
  sizeSyntax,
} from '../model/quantities.ts';
import type { Place } from './place.ts';

export function booleanAt(place: Place): boolean | undefined {
  return parseBoolean(String(place.scalar())) ?? place.expected(booleanSyntax);
}

/** Returns bytes. */
export function sizeAt(place: Place, range: SizeRange = {}): number | undefined {
  const value = place.scalar();
  if (typeof value !== 'string' && typeof value !== 'number') return place.expected(sizeSyntax);
  const bytes = unlessRefused(place, readSize(value, range));
  const note = bytes === undefined ? null : sizeNote(value);
  if (note !== null) place.note(note);
  return bytes;
}

export function memorySizeAt(place: Place): number | undefined {
  return sizeAt(place, { minBytes: limits.minMemoryBytes, maxBytes: limits.maxMemoryBytes });
}

export function diskSizeAt(place: Place): number | undefined {
  const bytes = sizeAt(place, { minBytes: limits.minDiskBytes, maxBytes: limits.maxDiskBytes });
  if (bytes === undefined || bytes % limits.blockBytes === 0) return bytes;
  return place.expected(`a multiple of ${limits.blockBytes} bytes`);
}

/** Returns milliseconds. */
export function durationAt(place: Place): number | undefined {
  const text = place.text();
  return text === undefined
    ? place.expected(durationSyntax)
    : unlessRefused(place, readDuration(text));
}

function unlessRefused(place: Place, reading: Reading): number | undefined {
  return reading.value === null ? place.expected(reading.expected, reading.cause) : reading.value;
}

/** Returns the word that the value is, in any case. Reports nothing. */
export function wordAt<Word extends string>(
  place: Place,
  words: readonly Word[],
): Word | undefined {
  const text = place.text()?.toLowerCase();
  return words.find((word) => word.toLowerCase() === text);
}
