// Copies all that a partial replica holds onto its base. It only reads the partial replica, and so can be repeated after
// any interruption. The caller keeps writes away from both.

import { isError } from '../../../model/errors.ts';
import { limits } from '../../../model/limits.ts';
import { mapInPool } from '../../../model/primitives/pool.ts';
import { releaseBuffer } from '../../../ports/buffers.ts';
import { PieceMap, type Range, regionRange } from '../../block/piece-map.ts';
import { decodeSectors } from '../../block/sectors.ts';
import { askForPieces } from '../copy/written-pieces.ts';
import type { Marks } from '../marks.ts';
import { zeroPieceBytes } from '../mirror.ts';
import type { Replica } from '../replica.ts';
import { type PartialCopy, type Replay, readFrom } from './partial-copy.ts';
import { runsOf } from './piece-bitmap.ts';
import { maxRequests, regionsWithData } from './proof.ts';

/** Reads all that a merge would. Like `mergeInto`, it never ends if a block is bad: see `PartialCopy.hasLostBlock`. */
export async function readAll(partial: PartialCopy): Promise<void> {
  await partial.zeroed.load();
  await forEachWritten(partial, async (range) => releaseBuffer(await partial.read(range)));
}

/** Resolves when the base has everything durably. `unlanded`: the changes in flight that the partial replica may lack. */
export async function mergeInto(
  base: Replica,
  partial: PartialCopy,
  unmap: boolean,
  unlanded: readonly Replay[],
): Promise<void> {
  const most = unmap ? zeroPieceBytes.unmapped : zeroPieceBytes.written;
  const all = { offset: 0, length: partial.dataBytes };
  await mapInPool(
    runsOf(await partial.zeroed.load(), all, most),
    maxRequests,
    ({ offset, length }) =>
      new Promise<void>((done) => base.zero(offset, length, { unmap, fua: false }, done)),
  );
  await forEachWritten(partial, (range) => copy(base, partial, range));
  for (const replay of unlanded) await new Promise<void>((done) => replay(base, unmap, done));
  base.note('caughtUp');
  await new Promise<void>((done) => base.flush(done));
}

/** Call this after `mergeInto`. Whether the base has a block that fails its checksum, and that a read would adopt as a torn
 * write. The partial replica has overwritten all that the base's crash can have torn, so such a block has rotted. */
export async function hasUnsettled(
  base: Replica,
  marks: Marks,
  dataBytes: number,
): Promise<boolean> {
  const { blockBytes } = limits;
  let isFound = false;
  const check = async ({ offset, length }: Range): Promise<void> => {
    if (isFound) return;
    try {
      releaseBuffer(await readFrom(base, { offset, length }, 'plain'));
    } catch (error) {
      if (isError(error, 'unsettled-block')) isFound = true;
      else if (!isError(error, 'bad-block')) throw error;
      // A block that is known to be bad may hide an unsettled one.
      else if (length > blockBytes)
        for (let at = 0; at < length; at += blockBytes)
          await check({ offset: offset + at, length: blockBytes });
    }
  };
  if (marks.isUnsettled)
    await mapInPool(regionsWithData(base, marks.active, dataBytes), maxRequests, (region) =>
      check(regionRange(region, dataBytes)),
    );
  return isFound;
}

async function forEachWritten(
  { dataBytes, replica, written }: PartialCopy,
  visit: (range: Range) => Promise<void>,
): Promise<void> {
  const pieces = new PieceMap();
  await new Promise<void>((done) => askForPieces(() => [replica], written, pieces, done));
  await mapInPool(regionsWithData(replica, written, dataBytes), maxRequests, async (region) => {
    await Promise.all(pieces.ranges(region, dataBytes).map(visit));
  });
}

async function copy(base: Replica, partial: PartialCopy, range: Range): Promise<void> {
  // The buffer may be that of a component in this thread, which decoding would change.
  const bytes = new Uint8Array(await partial.read(range));
  // Two runs may share a block, and a component takes one write to a block at a time.
  for (const run of decodeSectors(bytes, partial.marker)) {
    const part = bytes.subarray(run.at, run.at + run.length);
    await new Promise<void>((done) => base.write(range.offset + run.at, part, false, done));
  }
}
