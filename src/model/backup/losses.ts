// What a copy could not read from its source, which is a damaged backup or a disk with unreadable blocks. Those parts of the
// copy are zeros.

import { HoldfastError } from '../errors.ts';
import { advise, type Hint, option } from '../facts/action.ts';
import type { Losses, LostRange } from '../lost-ranges.ts';
import { roundSize } from '../quantities.ts';

export type { Losses, LostRange };

/** How many ranges a sentence names. */
export const namedRanges = 3;

/** Lists only the first ranges, to keep replies and the results of tasks small. `bytes` still counts all. */
export function abridged({ bytes, ranges }: Losses, maxRanges = 100): Losses {
  return { bytes, ranges: ranges.slice(0, maxRanges) };
}

/** Null if there is no range. */
export function lossesOf(ranges: readonly LostRange[]): Losses | null {
  const bytes = ranges.reduce((sum, { lengthBytes }) => sum + lengthBytes, 0);
  return bytes === 0 ? null : { bytes, ranges };
}

export function rangesOn(losses: Losses | undefined, disk: string): LostRange[] {
  return losses?.ranges.filter((one) => one.disk === disk) ?? [];
}

/** Whether the disk may have a lost range. If the list is abridged, any disk may. */
export function mayLackOn(losses: Losses | undefined, disk: string): boolean {
  if (losses === undefined) return false;
  return rangesOn(losses, disk).length > 0 || lossesOf(losses.ranges)?.bytes !== losses.bytes;
}

export function overlaps(
  { offsetBytes, lengthBytes }: LostRange,
  start: number,
  end: number,
): boolean {
  return offsetBytes < end && start < offsetBytes + lengthBytes;
}

const placesText = (lacks: Losses): string => lossLines(abridged(lacks, namedRanges)).join('; ');

/** Continues "The backup ...". */
export function lackText(lacks: Losses): string {
  return `lacks ${roundSize(lacks.bytes)} that no replica could read, and has zeros there: ${placesText(lacks)}`;
}

/** Zeros take the place of what a copy lacks only on request. `subject` is, for example, "Backup ID". */
export function assertWhole(
  subject: string,
  lacks: Losses | null | undefined,
  hint:
    | string
    | Hint = advise`Use an earlier one. To accept zeros in the place of those blocks, give ${option('salvage', '--salvage')}.`,
): void {
  if (!lacks) return;
  const text = `${subject} lacks ${roundSize(lacks.bytes)} that no replica could read: ${placesText(lacks)}`;
  throw new HoldfastError('backup-damaged', text, { hint });
}

/** The note about a VM that gets its disks from this backup. */
export function lackNotes({ lacks }: { readonly lacks?: Losses }): string[] {
  return lacks === undefined ? [] : [`Its backup ${lackText(lacks)}`];
}

export function lossText({ bytes }: Losses): string {
  return `${roundSize(bytes)} could not be restored, and reads as zeros`;
}

/** One line for each range. */
export function lossLines({ bytes, ranges }: Losses): string[] {
  const unlistedBytes = ranges.reduce((left, { lengthBytes }) => left - lengthBytes, bytes);
  const lines = ranges.map(
    ({ disk, offsetBytes, lengthBytes }) =>
      `${disk}: bytes ${offsetBytes} to ${offsetBytes + lengthBytes - 1} (${roundSize(lengthBytes)})`,
  );
  return unlistedBytes > 0
    ? [...lines, `and ${roundSize(unlistedBytes)} in further ranges`]
    : lines;
}
