// Copies all that a partial replica holds onto its base. It only reads the partial replica, and so can be repeated after
// any interruption. The caller keeps writes away from both.

import { limits } from '../../../model/limits.ts';
import { mapInPool } from '../../../model/primitives/pool.ts';
import { PieceMap, type Range } from '../../block/piece-map.ts';
import { askForPieces } from '../copy/written-pieces.ts';
import { zeroPieceBytes } from '../mirror.ts';
import type { Replica } from '../replica.ts';
import { isBlockError } from '../replica-errors.ts';
import { type PartialCopy, readFrom } from './partial-copy.ts';
import { runsOf } from './piece-bitmap.ts';
import { maxRequests, regionsWithData } from './proof.ts';
import { decodeSectors } from './sectors.ts';

/** Resolves when the base has everything durably. Rejects if the partial replica does not answer. */
export async function mergeInto(
  base: Replica,
  partial: PartialCopy,
  unmap: boolean,
): Promise<void> {
  const { dataBytes, replica, written } = partial;
  const most = unmap ? zeroPieceBytes.unmapped : zeroPieceBytes.written;
  const zeroed = runsOf(await partial.zeroed.load(), { offset: 0, length: dataBytes }, most);
  await mapInPool(
    zeroed,
    maxRequests,
    ({ offset, length }) =>
      new Promise<void>((done) => base.zero(offset, length, { unmap, fua: false }, done)),
  );
  const pieces = new PieceMap();
  await new Promise<void>((done) => askForPieces(() => [replica], written, pieces, done));
  await mapInPool(regionsWithData(replica, written, dataBytes), maxRequests, async (region) => {
    await Promise.all(pieces.ranges(region, dataBytes).map((one) => copy(base, partial, one)));
  });
  base.isCatchingUp = false;
  await new Promise<void>((done) => base.flush(done));
}

/** A block that a crash has torn is taken as it is: each of its sectors is old or new. */
async function copy(base: Replica, partial: PartialCopy, range: Range): Promise<void> {
  const { blockBytes } = limits;
  const { offset, length } = range;
  const stored = await readFrom(partial.replica, range, 'adopt').catch((error) => {
    if (isBlockError(error)) return null;
    throw error;
  });
  if (stored !== null) {
    // The buffer may be that of a component in this thread, which decoding would change.
    const bytes = new Uint8Array(stored);
    // Two runs may share a block, and a component takes one write to a block at a time.
    for (const run of decodeSectors(bytes, partial.marker)) {
      const part = bytes.subarray(run.at, run.at + run.length);
      await new Promise<void>((done) => base.write(offset + run.at, part, false, done));
    }
  } else if (length > blockBytes) {
    for (let at = offset; at < offset + length; at += blockBytes)
      await copy(base, partial, { offset: at, length: blockBytes });
  } else await new Promise<void>((done) => base.writeBad(offset, length, done));
}
