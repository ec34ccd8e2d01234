// "Did you mean", for the names and keys in a file.

import { nearest } from '../model/text/nearest.ts';
import { missingColon } from './problems.ts';

/** Returns `, did you mean h1?`, or nothing. */
export function hint(text: string, candidates: Iterable<string>): string {
  const meant = nearest(text, candidates);
  return meant === null ? '' : `, did you mean ${meant}?`;
}

/** Returns the known key that an unknown one was meant as: mistyped, or with a unit or a value attached. */
export function meantKey(key: string, known: readonly string[]): string | null {
  const stem = key.replace(/(Bytes|[KMGT]i?B|Ms|Seconds|[:=].*)$/, '');
  return nearest(key, known) ?? nearest(stem, known);
}

export function unknownKey(key: string, known: readonly string[]): string {
  const cause = missingColon(key);
  if (cause !== null) return `unknown key: ${cause}`;
  const meant = meantKey(key, known);
  return `unknown key${meant === null ? `; expected one of ${known.join(', ')}` : `, did you mean ${meant}?`}`;
}
