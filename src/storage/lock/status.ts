// Both ends of `lease.status`: who holds a VM's lock, and how long its voters still protect it. The query writes
// nothing, so it does not disturb the register of a running VM.

import { HoldfastError } from '../../model/errors.ts';
import type { ObjectId } from '../../model/ids.ts';
import {
  groupsOf,
  isQuorum,
  majority,
  type NamespaceRecord,
  type ObjectRecord,
  sameVoter,
  type Voter,
  type Voting,
  votersOf,
  votingOf,
} from '../../model/record.ts';
import { noPayload } from '../../peer/frame.ts';
import type { TypedPeer } from '../../peer/typed-peer.ts';
import type { LockStatus } from '../api/locks.ts';
import { votingKey } from './lease.ts';
import type { LockMessages, StatusAnswer } from './messages.ts';
import { isProtected } from './record-edits.ts';
import type { LeaseVoter } from './voter.ts';

export const statusTimeoutMs = 1000;

/** The voter's end. `accepted` returns the record of an object that this host has accepted. */
export function serveLockStatus(
  peer: TypedPeer<LockMessages>,
  accepted: (object: ObjectId) => ObjectRecord | null,
  voter: LeaseVoter,
): void {
  peer.on('lease.status', (from, { object }, _payload, reply) => {
    const record = accepted(object);
    if (record?.kind !== 'namespace') {
      const text = `${peer.self} has no record of object ${object}`;
      reply.fail(new HoldfastError('not-a-voter', text));
      return;
    }
    reply.ok({
      holder: record.lock.holder,
      epoch: record.lock.epoch,
      ...(record.lock.use === undefined ? {} : { use: record.lock.use }),
      remainingMs: Math.ceil(voter.remainingMs(record, from)),
      ...(voter.expectsRestart(record.lock.holder) ? { isForRestart: true } : {}),
      revision: record.revision,
      voting: votingOf(record),
      isProtected: isProtected(record),
    });
  });
}

/** Asks the voters that decide on the record as of `revision`. If they know a newer record with other voters, asks
 * those instead: no host can take the lock without them, whatever the former voters say. */
export async function queryLockStatus(
  peer: TypedPeer<LockMessages>,
  record: NamespaceRecord,
  voting: Voting = votingOf(record),
  revision: number = record.revision,
): Promise<LockStatus> {
  const voters = votersOf(voting);
  const answers = await askVoters(peer, record.id, voters);
  const answerOf = (voter: Voter) =>
    [...answers].find(([other]) => sameVoter(other, voter))?.[1] ?? null;
  if (!isQuorum(voting, (voter) => answerOf(voter) !== null)) {
    throw new HoldfastError(
      'inaccessible',
      `VM ${record.name}: no quorum for its lock; ${answers.size} of ${voters.length} voters respond`,
    );
  }
  const newest = [...answers.values()].reduce((a, b) => (b.revision > a.revision ? b : a));
  if (newest.revision > revision && votingKey(newest.voting) !== votingKey(voting)) {
    return queryLockStatus(peer, record, newest.voting, newest.revision);
  }
  // A takeover needs a majority of voters that no longer protect the lock. So the last voter of the quickest majority
  // decides when the lock can be taken.
  const remaining = groupsOf(voting).map((group) => {
    const ofGroup = group.flatMap((voter) => answerOf(voter)?.remainingMs ?? []);
    return ofGroup.sort((a, b) => a - b)[majority(group.length) - 1] ?? 0;
  });
  const isForRestart = [...answers.values()].some(
    (answer) => answer.isForRestart === true && answer.holder === newest.holder,
  );
  return {
    holder: newest.holder,
    epoch: newest.epoch,
    isProtected: newest.isProtected,
    ...(newest.use === undefined ? {} : { use: newest.use }),
    remainingMs: Math.max(...remaining),
    ...(isForRestart ? { isForRestart } : {}),
  };
}

/** Resolves with the answer of each voter that responds. */
function askVoters(
  peer: TypedPeer<LockMessages>,
  object: ObjectId,
  voters: readonly Voter[],
): Promise<Map<Voter, StatusAnswer>> {
  return new Promise((resolve) => {
    const answers = new Map<Voter, StatusAnswer>();
    let missing = voters.length;
    for (const voter of voters) {
      const { host } = voter;
      peer.request(host, 'lease.status', { object }, noPayload, statusTimeoutMs, (error, body) => {
        missing -= 1;
        if (error === null) answers.set(voter, body);
        if (missing === 0) resolve(answers);
      });
    }
  });
}
