// What a salvage could not read from a damaged backup. Those parts of the disks are zeros.

import { roundSize } from '../quantities.ts';

export type LostRange = {
  readonly disk: string;
  readonly offsetBytes: number;
  readonly lengthBytes: number;
};

export type Losses = {
  /** Also counts the ranges that were too many to list. */
  readonly bytes: number;
  readonly ranges: readonly LostRange[];
};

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
