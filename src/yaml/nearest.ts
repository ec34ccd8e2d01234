// "Did you mean", for the names and keys in a file.

import { nearest } from '../model/text/nearest.ts';
import { missingColon } from './problems.ts';

/** Returns `, did you mean h1?`, or nothing. */
export function hint(text: string, candidates: Iterable<string>): string {
  const meant = nearest(text, candidates);
  return meant === null ? '' : `, did you mean ${meant}?`;
}

/** Keys that people copy from `--output json`, with what a file calls them. */
const keysOfJson = new Map([
  ['separate', 'antiAffinity'],
  ['hosts', 'storageHosts'],
  ['components', 'storageHosts'],
  ['objects', 'objectHosts'],
]);

/** Returns the known key that an unknown one was meant as: mistyped, named as in JSON, or with a unit or a value attached. */
export function meantKey(key: string, known: readonly string[]): string | null {
  const inFile = keysOfJson.get(key);
  if (inFile !== undefined && known.includes(inFile)) return inFile;
  const stem = key.replace(/(Bytes|[KMGT]i?B|Ms|Seconds|[:=].*)$/, '');
  return nearest(key, known) ?? nearest(stem, known);
}

export function unknownKey(key: string, known: readonly string[]): string {
  const cause = missingColon(key);
  if (cause !== null) return `unknown key: ${cause}`;
  const meant = meantKey(key, known);
  return `unknown key${meant === null ? `; expected one of ${known.join(', ')}` : `, did you mean ${meant}?`}`;
}
