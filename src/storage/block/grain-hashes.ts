// The payload of `component.hash`. A range is divided into *grains* of whole blocks, and each has a record: what the
// replica's checksums say of the grain, and the SHA-256 of its bytes. The hash of a grain of zeros is all zeros.

import type { Range } from './piece-map.ts';

/** `unsettled`: a crash may explain each mismatch. `bad`: a block is corrupt, listed or marked. */
const grainStates = { bad: 0, good: 1, unsettled: 2 } as const;
export type GrainState = keyof typeof grainStates;

const recordBytes = 1 + 32;

export class GrainHashes {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  /** All grains are bad at first. */
  static blank(count: number): GrainHashes {
    return new GrainHashes(new Uint8Array(count * recordBytes));
  }

  get count(): number {
    return this.bytes.length / recordBytes;
  }

  is(grain: number, state: GrainState): boolean {
    return this.bytes[grain * recordBytes] === grainStates[state];
  }

  setState(grain: number, state: GrainState): void {
    this.bytes[grain * recordBytes] = grainStates[state];
  }

  setHash(grain: number, hash: Uint8Array): void {
    this.bytes.set(hash, grain * recordBytes + 1);
  }

  /** Whether both have the same bytes in this grain, and neither knows them to be bad. */
  agrees(other: GrainHashes, grain: number): boolean {
    const from = grain * recordBytes;
    for (let at = from + 1; at < from + recordBytes; at += 1)
      if (this.bytes[at] !== other.bytes[at]) return false;
    return [this, other].every((one) => one.is(grain, 'good') || one.is(grain, 'unsettled'));
  }
}

/** The last grain may be short. */
export function grainsOf({ offset, length }: Range, grainBytes: number): Range[] {
  return Array.from({ length: Math.ceil(length / grainBytes) }, (_, grain) => ({
    offset: offset + grain * grainBytes,
    length: Math.min(grainBytes, length - grain * grainBytes),
  }));
}
