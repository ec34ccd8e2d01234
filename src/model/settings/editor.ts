// What edits of the cluster settings share: their preconditions, their fence, and common refusals.

import { HoldfastError } from '../errors.ts';

/** Runs at the start of the turn, and rejects to refuse the edit. The API makes one of `If-Match`. */
export type Precondition = (() => Promise<void>) | undefined;

/** Calls `write` with the counter for its entry, which exceeds those of all earlier turns. Rejects with
 * `outcome-unknown` if the turn was lost before or during the write. */
export type Fenced = <Result>(
  atLeast: number,
  write: (counter: number) => Promise<Result>,
) => Promise<Result>;

/** Refuses one more of `what`, such as "projects". */
export function assertRoom(count: number, max: number, what: string, owner = 'A cluster'): void {
  if (count < max) return;
  throw new HoldfastError('no-capacity', `${owner} has at most ${max} ${what}`, {
    hint: 'Remove one first.',
    subjects: [],
  });
}

/** For a change that was prepared from a value which another change has replaced. */
export function changedMeanwhile(subject: string): HoldfastError {
  return new HoldfastError('conflict', `${subject} was changed meanwhile`, { hint: 'Try again.' });
}
