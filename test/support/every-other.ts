// Samples a matrix with two rows, so that each case runs in one of them.

import { isLongRun } from './effort.ts';

/** The cases at even places for one row and those at odd places for the other, or in a long run all. */
export function everyOther<Case>(isFirstRow: boolean, cases: readonly Case[]): readonly Case[] {
  return cases.filter((_, index) => isLongRun || (index % 2 === 0) === isFirstRow);
}
