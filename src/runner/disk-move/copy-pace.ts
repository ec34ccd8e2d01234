// Paces the block copy of a live move by grants of space. The target also gets the guest's own writes, which must not wait,
// so its export cannot be metered. See docs/internals/protocols/space.md.

import type { ObjectId } from '../../model/ids.ts';
import type { Clock } from '../../ports/clock.ts';
import type { StorageSpace } from '../../storage/api/space.ts';

/** What a block copy may write in one step, whatever its limit. */
const stepBytes = 16 * 2 ** 20;
const neededBytes = 64 * 1024;
/** More than any copy writes in a second. */
const wantedBytes = 2 ** 40;

/** The limit in bytes per second until the next call. A grant is spread over a second, so a late call does no harm. */
export type CopyPace = (copiedBytes: number) => number;

/** The object's space must be reserved. */
export function copyPace(space: StorageSpace, clock: Clock, object: ObjectId): CopyPace {
  let last = { copiedBytes: 0, atMs: 0, bytesPerSecond: 0 };
  return (copiedBytes) => {
    const atMs = clock.now();
    // Progress beyond the limit was over zeros, which take no space.
    const mostBytes = (last.bytesPerSecond * (atMs - last.atMs)) / 1000 + stepBytes;
    const writtenBytes = Math.min(Math.max(0, copiedBytes - last.copiedBytes), mostBytes);
    const request = { object, neededBytes, wantedBytes, writtenBytes, inFlightBytes: 0 };
    last = { copiedBytes, atMs, bytesPerSecond: space.grant(request) };
    return last.bytesPerSecond;
  };
}
