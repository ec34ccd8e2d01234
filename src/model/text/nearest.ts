// Finds the known name closest to a mistyped one.

import { distance } from 'fastest-levenshtein';

/** Comparing with more names than this takes longer than a guess is worth. */
const maxCandidates = 1000;

/** Returns the candidate with the fewest mistyped letters, the first of several; null if none is close enough. */
export function nearest(text: string, candidates: Iterable<string>): string | null {
  let best: string | null = null;
  let fewest = Math.max(1, Math.floor(text.length / 3)) + 1;
  let compared = 0;
  for (const candidate of candidates) {
    compared += 1;
    if (compared > maxCandidates) break;
    if (Math.abs(candidate.length - text.length) >= fewest) continue;
    const edits = distance(text.toLowerCase(), candidate.toLowerCase());
    if (edits >= fewest) continue;
    best = candidate;
    fewest = edits;
  }
  return best;
}
