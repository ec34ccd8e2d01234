// The choice of the promises that a proposer goes by. Any majority of the received promises is a legal quorum: leaving
// some out is the same as losing those messages. If no record is known to be committed, the choice decides which record
// the register goes on with. See docs/internals/protocols/register.md.

import { type Ballot, compareBallots } from '../../model/ballot.ts';
import type { Lock, ObjectRecord, Voter } from '../../model/record.ts';
import { lockOf } from './acceptor.ts';
import type { History } from './messages.ts';

/** What one acceptor reported, or what a quorum of reports amounts to. */
export interface Found {
  readonly ballot: Ballot | null;
  readonly record: ObjectRecord | null;
  readonly history: History;
  readonly committed: boolean;
  /** Upper bound for the size of the record as JSON, in bytes, if one is known. */
  readonly maxBytes?: number;
}

export interface Choice {
  readonly found: Found;
  /** True if further promises could not lead to a better choice. */
  readonly settled: boolean;
}

export interface Promised {
  readonly voter: Voter;
  readonly found: Found;
}

/**
 * Returns the record with the highest ballot in a quorum of the promises. It takes a quorum whose record satisfies
 * `prefer` if there is one, else all promises. All of `promised` together must be a quorum.
 */
export function chooseQuorum(
  promised: readonly Promised[],
  isQuorum: (voters: readonly Voter[]) => boolean,
  prefer: (record: ObjectRecord | null) => boolean,
): Choice {
  const sorted = [...promised].sort((a, b) => compareBallots(b.found.ballot, a.found.ballot));
  const promises = sorted.map((promise) => promise.found);
  const all = withKnowledge(promises[0] as Found, promises);
  // A committed record is in every quorum, so there is no choice.
  if (all.committed || prefer(all.record)) return { found: all, settled: true };
  for (const [index, candidate] of promises.entries()) {
    // The largest quorum in which this record is the newest: all promises that do not report a newer one.
    const first = promises.findIndex(
      (other) => compareBallots(other.ballot, candidate.ballot) === 0,
    );
    if (first < index) continue;
    if (!isQuorum(sorted.slice(first).map((promise) => promise.voter))) break;
    if (prefer(candidate.record))
      return { found: withKnowledge(candidate, promises), settled: true };
  }
  return { found: all, settled: false };
}

/** Adds what other acceptors know of the same ballot: that it is committed, and the longest history. An acceptor that
 * learned the record from a directory knows no history. */
function withKnowledge(found: Found, promises: readonly Found[]): Found {
  const same = promises.filter((other) => compareBallots(other.ballot, found.ballot) === 0);
  const { history } = same.reduce((a, b) => (b.history.length > a.history.length ? b : a), found);
  return { ...found, history, committed: same.some((other) => other.committed) };
}

export function sameLock(a: Lock | null, b: Lock | null): boolean {
  return a?.holder === b?.holder && a?.epoch === b?.epoch;
}

/** Whether the record's lock has the same holder and epoch as one of these locks. */
export function keepsLock(record: ObjectRecord | null, locks: readonly Lock[]): boolean {
  const own = lockOf(record);
  return own !== null && locks.some((lock) => sameLock(own, lock));
}
