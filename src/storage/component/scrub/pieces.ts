// Finds the pieces of a component that hold data, which are those that the scrub reads. The file system's count of
// blocks would not do: one scattered block costs the read of a whole piece.

import type { BorrowedComponent } from '../open-components.ts';
import { pieceBytes } from './pace.ts';

type Component = BorrowedComponent['component'];

/** Counts up to this one are exact. From then on, one sample stands for this part of the count so far. */
export const exactPieces = 128;

/** The number of empty pieces from `offset` on. There may be more. */
export function emptyPieces(component: Component, offset: number): Promise<number> {
  const restBytes = component.meta.sizeBytes - offset;
  return new Promise((resolve) =>
    component.emptyBytes(null, offset, restBytes, (_error, bytes) =>
      resolve((bytes >= restBytes ? Math.ceil : Math.floor)(bytes / pieceBytes)),
    ),
  );
}

/** Estimates the number of pieces with data from `from` on. A full terabyte takes about 1,200 queries. */
export async function countPieces(component: Component, from: number): Promise<number> {
  const { sizeBytes } = component.meta;
  let count = 0;
  for (let offset = from; offset < sizeBytes;) {
    const stride = 1 + Math.floor(count / exactPieces);
    const empty = await emptyPieces(component, offset);
    if (empty === 0) count += Math.min(stride, Math.ceil((sizeBytes - offset) / pieceBytes));
    // Whole strides: a sample that was aimed at data would always find some.
    offset += Math.max(1, Math.ceil(empty / stride)) * stride * pieceBytes;
  }
  return count;
}
