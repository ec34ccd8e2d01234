// The object of a qcow2 layer, as QEMU writes to it. Whenever a layer has got a new cluster, QEMU's next flush writes a whole
// refcount block of 128 KiB, in which a few bytes have changed. This device remembers the last such write, and passes on only
// the blocks that differ from it. See docs/internals/protocols/qcow2-layers.md#writes-to-a-layer.

import { limits } from '../../model/limits.ts';
import { clusterBytes, mayBeRefcountBlock } from '../../model/qcow2/layer-image.ts';
import type { BlockDevice, Done, ReadDone, ZeroOptions } from '../block/block-device.ts';

const { blockBytes } = limits;

interface RefcountWrite {
  readonly offset: number;
  readonly words: Int32Array<ArrayBuffer>;
  isAcknowledged: boolean;
}

export class LayerDevice implements BlockDevice {
  readonly #disk: BlockDevice;
  /** Once this write is acknowledged, the disk has its bytes. Null whenever that is in doubt. */
  #last: RefcountWrite | null = null;
  /** The memory of the write before the last, for the next one. */
  #spare: RefcountWrite['words'] | null = null;

  constructor(disk: BlockDevice) {
    this.#disk = disk;
  }

  get sizeBytes(): number {
    return this.#disk.sizeBytes;
  }

  get canUnmap(): boolean {
    return this.#disk.canUnmap;
  }

  /** QEMU reads a refcount block when it has opened the image anew, which another writer may have changed. */
  read(offset: number, length: number, done: ReadDone): void {
    this.#forgetIfOverlaps(offset, length);
    this.#disk.read(offset, length, done);
  }

  emptyBytes(...request: Parameters<BlockDevice['emptyBytes']>): void {
    this.#disk.emptyBytes(...request);
  }

  write(offset: number, bytes: Uint8Array, fua: boolean, done: Done): void {
    // FUA must also make the unchanged blocks durable.
    if (fua || !mayBeRefcountBlock(offset, bytes)) {
      this.#forgetIfOverlaps(offset, bytes.length);
      return this.#disk.write(offset, bytes, fua, done);
    }
    const before = this.#last;
    const words = this.#spare ?? new Int32Array(clusterBytes / 4);
    new Uint8Array(words.buffer).set(bytes);
    const write = { offset, words, isAcknowledged: false };
    this.#last = write;
    this.#spare = before?.words ?? null;
    const isKnown = before?.offset === offset && before.isAcknowledged;
    const [start, end] = isKnown ? changedBlocks(before.words, words) : [0, clusterBytes];
    this.#disk.write(offset + start, bytes.subarray(start, end), false, (error) => {
      write.isAcknowledged = error === null;
      done(error);
    });
  }

  zero(offset: number, length: number, options: ZeroOptions, done: Done): void {
    this.#forgetIfOverlaps(offset, length);
    this.#disk.zero(offset, length, options, done);
  }

  /** Each new client calls this. A revert empties the object between two clients, and not through this device. */
  settled(then: () => void): void {
    this.#last = null;
    this.#disk.settled(then);
  }

  flush(done: Done): void {
    this.#disk.flush((error) => {
      if (error !== null) this.#last = null;
      done(error);
    });
  }

  #forgetIfOverlaps(offset: number, length: number): void {
    const last = this.#last;
    if (last !== null && offset < last.offset + clusterBytes && last.offset < offset + length)
      this.#last = null;
  }
}

/** The start and the end, in bytes, of the blocks from the first difference to the last. The range is never empty, so the disk
 * decides about every write. */
function changedBlocks(before: Int32Array, after: Int32Array): [number, number] {
  let first = 0;
  while (first < after.length && before[first] === after[first]) first += 1;
  if (first === after.length) return [0, blockBytes];
  let last = after.length - 1;
  while (before[last] === after[last]) last -= 1;
  const blockOf = (word: number): number => Math.floor((word * 4) / blockBytes) * blockBytes;
  return [blockOf(first), blockOf(last) + blockBytes];
}
