// How a partial replica or an overlay tells the sectors that it holds from those below it. A sector that it has never got reads as
// zeros. So a sector of zeros that it does get is stored as the *marker*, a pattern that no guest knows.
// docs/internals/protocols/partial-replicas.md, "What a partial replica holds".

import { isSameBytes } from '../../model/primitives/same-bytes.ts';
import { isAllZero } from './zero-runs.ts';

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
    if (!isBlank(bytes, at)) continue;
    if (stored === bytes) stored = new Uint8Array(bytes);
    stored.set(marker, at);
  }
  return stored;
}

/** Whether all of the sectors were written, and are stored as they are. */
export function isPlain(stored: Uint8Array, marker: Uint8Array): boolean {
  for (let at = 0; at < stored.length; at += sectorBytes)
    if (isBlank(stored, at) || isMarker(stored, at, marker)) return false;
  return true;
}

function isBlank(stored: Uint8Array, at: number): boolean {
  return stored[at] === 0 && isAllZero(stored, at, sectorBytes);
}

function isMarker(stored: Uint8Array, at: number, marker: Uint8Array): boolean {
  return stored[at] === marker[0] && isSameBytes(stored.subarray(at, at + sectorBytes), marker);
}

/** Turns stored sectors back in place, and returns those that were written. */
export function decodeSectors(stored: Uint8Array, marker: Uint8Array): SectorRun[] {
  const runs: { at: number; length: number }[] = [];
  for (let at = 0; at < stored.length; at += sectorBytes) {
    if (isBlank(stored, at)) continue;
    if (isMarker(stored, at, marker)) stored.fill(0, at, at + sectorBytes);
    const last = runs.at(-1);
    if (last !== undefined && last.at + last.length === at) last.length += sectorBytes;
    else runs.push({ at, length: sectorBytes });
  }
  return runs;
}
