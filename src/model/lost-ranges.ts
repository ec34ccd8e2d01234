// The parts of a disk that a copy lacks. The functions on them are in backup/losses.ts.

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
