// Keeps the data below an overlay hidden when an operator accepts a block of it whose content is lost.

import { isBitmapPlace } from '../../model/storage/overlay-layout.ts';
import { encodeSectors, markerOf } from '../block/sectors.ts';
import type { AsWritten } from '../mirror/accept.ts';
import type { DiskState } from './disk-state.ts';

/** `piece` lies at `offset` in its stripe, and ends at `end` in the object. Undefined unless the object is an overlay. */
export function asWrittenIn(
  { options: { layer, object } }: DiskState,
  piece: { readonly offset: number; readonly length: number; readonly end: number },
): AsWritten | undefined {
  if (layer !== 'overlay') return undefined;
  const shift = piece.end - piece.length - piece.offset;
  return (offset, bytes) =>
    isBitmapPlace(offset + shift) ? bytes : encodeSectors(bytes, markerOf(object));
}
