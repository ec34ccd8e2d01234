// A disk of any size that keeps only its grains of data, and counts its requests.

import { grainBytes } from '../../../src/storage/block/zero-runs.ts';

export class ThinDevice {
  readonly sizeBytes: number;
  /** The byte that fills each grain, by its offset. */
  readonly grains: Map<number, number>;
  requests = 0;

  constructor(sizeBytes: number, grains: Iterable<readonly [number, number]> = []) {
    this.sizeBytes = sizeBytes;
    this.grains = new Map(grains);
  }

  async read(offset: number, length: number): Promise<Uint8Array> {
    this.requests += 1;
    const bytes = new Uint8Array(length);
    for (const [at, byte] of this.grains)
      if (at + grainBytes > offset)
        bytes.fill(byte, Math.max(0, at - offset), at + grainBytes - offset);
    return bytes;
  }

  /** Takes whole grains. */
  async write(offset: number, length: number, bytes: Uint8Array | null): Promise<void> {
    this.requests += 1;
    for (let at = 0; at < length; at += grainBytes) {
      const byte = bytes?.[at] ?? 0;
      if (byte === 0) this.grains.delete(offset + at);
      else this.grains.set(offset + at, byte);
    }
  }

  async zeroBytes(offset: number, length: number): Promise<number> {
    this.requests += 1;
    const ahead = [...this.grains.keys()].filter((at) => at + grainBytes > offset);
    return Math.max(0, Math.min(length, ...ahead.map((at) => at - offset)));
  }
}
