// How a partial replica tells the sectors that it holds from those of its base. A sector that it has never got reads as
// zeros. So a sector of zeros that it does get is stored as the *marker*, a pattern that no guest knows.
// docs/internals/protocols/partial-replicas.md, "What a partial replica holds".

import { isSameBytes } from '../../../model/primitives/same-bytes.ts';
import { isAllZero } from '../../block/zero-runs.ts';

/** The unit that a crash does not tear. */
export const sectorBytes = 512;

interface SectorRun {
  readonly at: number;
  readonly length: number;
}

/** What a partial replica holds of one block: `bytes` are the disk's only within `runs`. */
export interface HeldBlock {
  readonly bytes: Uint8Array;
  readonly runs: readonly SectorRun[];
}

/** A copy of `below` with the held sectors in their places. */
export function laidOver(below: Uint8Array, { bytes, runs }: HeldBlock): Uint8Array {
  const block = new Uint8Array(below);
  for (const { at, length } of runs.filter((run) => run.at < block.length))
    block.set(bytes.subarray(at, Math.min(block.length, at + length)), at);
  return block;
}

export function markerOf(salt: string): Uint8Array {
  const text = `holdfast zeros ${salt} `;
  return Uint8Array.from({ length: sectorBytes }, (_, at) => text.charCodeAt(at % text.length));
}

/** Returns whole sectors as they are stored: `bytes` itself, unless it has a sector of zeros. */
export function encodeSectors(bytes: Uint8Array, marker: Uint8Array): Uint8Array {
  let stored = bytes;
  for (let at = 0; at < bytes.length; at += sectorBytes) {
    if (bytes[at] !== 0 || !isAllZero(bytes, at, sectorBytes)) continue;
    if (stored === bytes) stored = new Uint8Array(bytes);
    stored.set(marker, at);
  }
  return stored;
}

/** Turns stored sectors back in place, and returns those that were written. */
export function decodeSectors(stored: Uint8Array, marker: Uint8Array): SectorRun[] {
  const runs: { at: number; length: number }[] = [];
  for (let at = 0; at < stored.length; at += sectorBytes) {
    if (isAllZero(stored, at, sectorBytes)) continue;
    if (stored[at] === marker[0] && isSameBytes(stored.subarray(at, at + sectorBytes), marker))
      stored.fill(0, at, at + sectorBytes);
    const last = runs.at(-1);
    if (last !== undefined && last.at + last.length === at) last.length += sectorBytes;
    else runs.push({ at, length: sectorBytes });
  }
  return runs;
}
