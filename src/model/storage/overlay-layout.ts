// Where an overlay's object has the blocks of its disk. Each span of 128 MiB follows one block with its bitmap of zeroed blocks,
// so an overlay grows at its end. See docs/internals/protocols/overlays.md.
//
//   | bitmap 0 | span 0 | bitmap 1 | span 1 | ...

import { limits } from '../limits.ts';

const { blockBytes } = limits;

export const spanBytes = 8 * blockBytes * blockBytes;
const strideBytes = blockBytes + spanBytes;

export const spanAt = (diskOffset: number): number => Math.floor(diskOffset / spanBytes);

export const bitmapPlace = (span: number): number => span * strideBytes;

export const isBitmapPlace = (place: number): boolean => place % strideBytes < blockBytes;

/** The offset in the object of this byte of the disk. */
export function placeOf(diskOffset: number): number {
  return diskOffset + (spanAt(diskOffset) + 1) * blockBytes;
}

/** The first byte of the disk that lies at this place or behind it. */
export function diskOffsetAt(place: number): number {
  const within = place % strideBytes;
  return Math.floor(place / strideBytes) * spanBytes + Math.max(0, within - blockBytes);
}

/** The size of the object for a disk of this size. */
export function overlayBytes(diskBytes: number): number {
  return diskBytes + Math.ceil(diskBytes / spanBytes) * blockBytes;
}

/** The bytes of the disk whose content can depend on a range of the object. For a bitmap that is its whole span. */
export function dependentRange(place: number, length: number): [offset: number, length: number] {
  const [first, last] = [place, place + length - 1].map((at) => Math.floor(at / strideBytes));
  const hasLastBitmap = first !== last || isBitmapPlace(place);
  const offset = diskOffsetAt(place);
  const end = hasLastBitmap ? ((last as number) + 1) * spanBytes : diskOffsetAt(place + length);
  return [offset, end - offset];
}
