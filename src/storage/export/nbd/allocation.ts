// Finds out which parts of a disk are data (NBD's `base:allocation`). Ranges that the disk knows to be empty are
// reported as holes without being read. The rest is read, and its runs of zeros are reported as holes too. The map thus
// depends only on the content, although replicas with the same content can have different holes in their files.
//
// QEMU asks for one extent at a time, and `qemu-img convert` maps a disk twice before it reads it. For such a client a
// long extent is followed by samples, so that a hole of less than 1 MiB within it may count as data.

import type { HoldfastError } from '../../../model/errors.ts';
import { releaseBuffer } from '../../../ports/buffers.ts';

import type { BlockDevice, Extent } from '../../block/block-device.ts';
import { HoleSkipper } from '../../block/hole-skipper.ts';
import { grainBytes, isAllZero, zeroRuns } from '../../block/zero-runs.ts';

/** The most bytes that are read for one request. The client continues where the answer ends. */
export const statusScanBytes = 8 * 1024 * 1024;
/** The most bytes in one read, so that a scan does not run far into a hole. */
const maxPieceBytes = 1024 * 1024;
/** The most reads and skips for one request. */
const maxSteps = 64;
/** Data of this length is followed by samples. */
const longExtentBytes = 4 * grainBytes;
const samplesAtOnce = 16;
const sampleBytes = 4096;

type Found = (error: HoldfastError | null, extents: readonly Extent[]) => void;

/** Passes on one extent, for a client that only skips zeros. Unlike `readExtents`, it does not search for the end of data. */
export function leadingZeros(
  device: BlockDevice,
  offset: number,
  length: number,
  done: Found,
): void {
  const probe = {
    offset,
    length: Math.min(length, grainBytes - (offset % grainBytes)),
    wantsOne: true,
  };
  device.emptyBytes(offset, length, (empty) => {
    const bytes = empty >= length ? length : empty - ((offset + empty) % grainBytes);
    if (bytes > 0) return done(null, [{ length: bytes, isZero: true }]);
    readExtents(device, probe, (error, extents) => {
      if (extents[0]?.isZero !== true || probe.length === length) done(error, extents);
      else readExtents(device, { ...probe, length: Math.min(length, statusScanBytes) }, done);
    });
  });
}

/** Passes on the extents from `offset` on. There is at least one, and they cover a beginning of the range. */
export function readExtents(
  device: BlockDevice,
  request: { readonly offset: number; readonly length: number; readonly wantsOne: boolean },
  done: Found,
): void {
  const end = request.offset + request.length;
  const { wantsOne } = request;
  const holes = new HoleSkipper((offset, length, found) =>
    device.emptyBytes(offset, length, found),
  );
  const extents: Extent[] = [];
  let at = request.offset;
  let readBytes = 0;
  let steps = 0;

  function add(length: number, isZero: boolean): void {
    const before = extents.at(-1)?.isZero === isZero ? extents.pop() : undefined;
    extents.push({ length: (before?.length ?? 0) + length, isZero });
    at += length;
  }

  function step(): void {
    if (wantsOne && extents.length > 1) return done(null, extents.slice(0, 1));
    const isSpent = readBytes + grainBytes > statusScanBytes || steps === maxSteps;
    if (at === end || isSpent) return done(null, extents);
    steps += 1;
    const last = extents.at(-1);
    if (last?.isZero === false)
      return wantsOne && last.length >= longExtentBytes ? sample() : read();
    holes.skip(at, end - at, (bytes) => {
      if (bytes === 0) return read();
      add(bytes, true);
      step();
    });
  }

  function sample(): void {
    const count = Math.min(samplesAtOnce, Math.floor((end - at) / maxPieceBytes));
    if (count === 0) return read();
    piecesWithData(device, at, count, (pieces) => {
      add(pieces * maxPieceBytes, false);
      return pieces === count ? step() : read();
    });
  }

  function read(): void {
    // What lies behind the first extent is wasted on a client that wants one, as QEMU does. So the reads start small
    // and double, and together they are at most about twice as long as the extent.
    const wanted = wantsOne ? Math.max(grainBytes, readBytes) : maxPieceBytes;
    const most = Math.min(wanted, maxPieceBytes, statusScanBytes - readBytes);
    const from = at;
    const length = Math.min(end - from, most - ((from + most) % grainBytes));
    device.read(from, length, (error, bytes) => {
      // "Data" is never a wrong answer, and an error would also fail QEMU's requests for the good blocks nearby.
      if (error?.code === 'bad-block') {
        add(length, false);
        return done(null, wantsOne ? extents.slice(0, 1) : extents);
      }
      // If some extents are known, the error is left to the request that starts behind them.
      if (error !== null) return done(extents.length === 0 ? error : null, extents);
      readBytes += length;
      for (const run of zeroRuns(bytes, from)) add(run.length, run.isZero);
      releaseBuffer(bytes);
      step();
    });
  }

  step();
}

/** Calls back with the number of consecutive pieces, up to `count`, whose last bytes are data. */
function piecesWithData(
  device: BlockDevice,
  offset: number,
  count: number,
  done: (pieces: number) => void,
): void {
  let pieces = count;
  let pending = count;
  for (let index = 0; index < count; index += 1) {
    device.read(offset + (index + 1) * maxPieceBytes - sampleBytes, sampleBytes, (error, bytes) => {
      if (error !== null || isAllZero(bytes, 0, sampleBytes)) pieces = Math.min(pieces, index);
      if (error === null) releaseBuffer(bytes);
      pending -= 1;
      if (pending === 0) done(pieces);
    });
  }
}
