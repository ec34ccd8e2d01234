// Replaces the blocks that a replica's checksums cannot confirm with those of another in-sync replica.

import { limits } from '../../model/limits.ts';
import type { Piece } from './messages.ts';
import type { Survivor } from './survey.ts';

const { blockBytes } = limits;

/** See `SalvageRead`. */
export type ReadPiece = (from: Survivor, offset: number, end: number) => Promise<Piece>;

/** The offsets of the blocks that may be unverified: all of them, if the piece has only a count. */
export function unverifiedBlocks(piece: Piece): readonly number[] {
  const { unverified, unverifiedBytes, offset, bytes } = piece;
  if (unverified !== undefined || unverifiedBytes === 0) return unverified ?? [];
  return Array.from({ length: bytes.length / blockBytes }, (_, at) => offset + at * blockBytes);
}

/** In-sync replicas differ only in writes that were never flushed, so a twin's verified block loses nothing durable. */
export async function withBlocksOfTwins(
  piece: Piece,
  twins: readonly Survivor[],
  request: ReadPiece,
): Promise<Piece> {
  const left = new Set(unverifiedBlocks(piece));
  if (left.size === 0 || twins.length === 0) return piece;
  for (const at of piece.bad) left.delete(at);
  const bytes = Uint8Array.from(piece.bytes);
  for (const twin of twins) {
    const end = Math.min(piece.offset + bytes.length, twin.component.sizeBytes);
    let answer: Piece | null = null;
    let doubtful = new Set<number>();
    for (const at of [...left].filter((one) => one < end).sort((a, b) => a - b)) {
      if (answer === null || at >= answer.offset + answer.bytes.length) {
        answer = await request(twin, at, end).catch(() => null);
        if (answer === null) break;
        doubtful = new Set([...answer.bad, ...unverifiedBlocks(answer)]);
      }
      if (doubtful.has(at)) continue;
      const block = bytes.subarray(at - piece.offset, at - piece.offset + blockBytes);
      if (at < answer.offset) block.fill(0);
      else block.set(answer.bytes.subarray(at - answer.offset, at - answer.offset + blockBytes));
      left.delete(at);
    }
  }
  const unverifiedBytes = Math.min(piece.unverifiedBytes, left.size * blockBytes);
  return { ...piece, bytes, unverified: [...left], unverifiedBytes };
}
