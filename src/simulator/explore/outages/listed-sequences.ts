// Recognises the sequences of failures that the retreat of votes or a partial replica makes less available, from the record of an
// object that can no longer be changed. docs/internals/protocols/vote-retreat.md lists them under "What becomes less available".

import type { ObjectRecord, Voter } from '../../../model/record.ts';

/** With their words in the summary. */
export const listedSequences = {
  loneVoteLost: 'the lone vote is lost',
  loneVoterFull: 'the device of the lone vote is full',
  newVotersFail: 'two new voters fail',
  roomLosesVoters: 'a room loses most new voters',
  addedVotersFail: 'both added voters fail',
  partialCannotLeave: 'a failed partial replica cannot leave the record',
  ranMeanwhile: 'the VM ran while it would have waited',
} as const;

export type ListedSequence = keyof typeof listedSequences;

export interface Absences {
  /** When each host that is away has left. */
  readonly awaySinceMs: ReadonlyMap<string, number>;
  /** The hosts whose journal or main device was lost. */
  readonly lostVotes: ReadonlySet<string>;
  /** The time after a failure within which the votes may not have moved yet. */
  readonly moveMs: number;
}

/** Null: no listed sequence explains why the retreat has cost the object its quorum. */
export function listedSequenceOf(
  { voters, nextVoters, retreat }: ObjectRecord,
  absences: Absences,
): ListedSequence | null {
  if (retreat === undefined) return null;
  const groups = nextVoters === undefined ? [voters] : [voters, nextVoters];
  for (const group of groups) {
    const [only] = group;
    if (group.length === 1 && absences.lostVotes.has(only?.host ?? '')) return 'loneVoteLost';
    const failed = failedTogether(group, absences);
    if (failed.length < 2) continue;
    if (retreat.isOneSided) return 'roomLosesVoters';
    if (group.length === retreat.home.length) return 'newVotersFail';
    const added = failed.filter(({ host }) => retreat.home.every((home) => home.host !== host));
    if (added.length === 2) return 'addedVotersFail';
  }
  return null;
}

/** The voters that have failed last, too soon after each other for the votes to move in between. */
function failedTogether(group: readonly Voter[], { awaySinceMs, moveMs }: Absences): Voter[] {
  const leftMs = ({ host }: Voter): number => awaySinceMs.get(host) ?? Number.NEGATIVE_INFINITY;
  const lastMs = Math.max(...group.map(leftMs));
  return group.filter((voter) => lastMs - leftMs(voter) <= moveMs);
}
