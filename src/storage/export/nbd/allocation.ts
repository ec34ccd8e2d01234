// Finds out by reading which parts of a disk are data (NBD's `base:allocation`): a run of zeros is reported as a hole.
// That is exact whatever the replicas hold, and true of every one of them. The holes in the file of one replica would
// be neither. The price is a read that never leaves the storage network.

import type { HoldfastError } from '../../../model/errors.ts';
import type { BlockDevice } from '../../block/block-device.ts';
import { zeroRuns } from '../../block/zero-runs.ts';
import { commandFlag } from './wire.ts';

export interface Extent {
  readonly length: number;
  readonly isZero: boolean;
}

/** Bytes that are read for one request. The client continues where the answer ends. */
export const statusScanBytes = 8 * 1024 * 1024;

/** Passes on the extents from `offset` on. There is at least one, and they cover a beginning of the range. */
export function readExtents(
  device: BlockDevice,
  request: { readonly offset: number; readonly length: number; readonly flags: number },
  done: (error: HoldfastError | null, extents: readonly Extent[]) => void,
): void {
  const length = Math.min(request.length, statusScanBytes);
  device.read(request.offset, length, (error, bytes) => {
    if (error !== null) return done(error, []);
    const runs = zeroRuns(bytes, request.offset);
    done(null, (request.flags & commandFlag.reqOne) === 0 ? runs : runs.slice(0, 1));
  });
}
