// Both ends of `lease.status`: who holds a VM's lock, and how long its voters still protect it. The query writes
// nothing, so it does not disturb the register of a running VM.

import { aboutVm, HoldfastError } from '../../model/errors.ts';
import type { HostId, ObjectId } from '../../model/ids.ts';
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
import { farFactor } from '../register/timeouts.ts';
import { votingKey } from './lease.ts';
import type { LockMessages, StatusAnswer } from './messages.ts';
import { isProtected } from './record-edits.ts';
import type { LeaseVoter } from './voter.ts';

export const statusTimeoutMs = 1000;

interface VoterAccess {
  readonly peer: TypedPeer<LockMessages>;
  readonly isReachable: (host: HostId) => boolean;
  readonly isFar: (host: HostId) => boolean;
  /** The shortest round trip to a far host so far; 0 if it is short. */
  readonly roundTripMs: (host: HostId) => number;
  /** Called for each answer, even one that comes after the result. */
  readonly onAnswer: (host: HostId, answer: StatusAnswer) => void;
}

type Answers = ReadonlyMap<Voter, StatusAnswer>;

/** The voter's end. `accepted` returns the record of an object that this host has accepted. */
export function serveLockStatus(
  peer: TypedPeer<LockMessages>,
  accepted: (object: ObjectId) => ObjectRecord | null,
  voter: LeaseVoter,
  commitLatency: () => Pick<StatusAnswer, 'commitMs'>,
): void {
  peer.on('lease.status', (from, { object }, _payload, reply) => {
    const record = accepted(object);
    if (record?.kind !== 'namespace') {
      const text = `${peer.self} has no record of object ${object}`;
      reply.fail(new HoldfastError('not-a-voter', text));
      return;
    }
    const graceLeftMs = voter.graceLeftMs(record, from);
    reply.ok({
      holder: record.lock.holder,
      epoch: record.lock.epoch,
      ...(record.lock.use === undefined ? {} : { use: record.lock.use }),
      remainingMs: Math.ceil(voter.remainingMs(record, from)),
      ...(voter.expectsRestart(record.lock.holder) ? { isForRestart: true } : {}),
      ...(graceLeftMs === null ? {} : { graceLeftMs }),
      revision: record.revision,
      voting: votingOf(record),
      isProtected: isProtected(record),
      ...commitLatency(),
    });
  });
}

/** Asks the voters that decide on the record as of `revision`. If they know a newer record with other voters, asks
 * those instead: no host can take the lock without them, whatever the former voters say. */
export async function queryLockStatus(
  voters: VoterAccess,
  record: NamespaceRecord,
  voting: Voting = votingOf(record),
  revision: number = record.revision,
): Promise<LockStatus> {
  const answers = await askVoters(voters, record.id, voting);
  if (!isQuorum(voting, (voter) => answerOf(answers, voter) !== null)) {
    throw new HoldfastError(
      'inaccessible',
      aboutVm(
        record.name,
        `no quorum for its lock; ${answers.size} of ${votersOf(voting).length} voters respond`,
      ),
    );
  }
  const newest = [...answers.values()].reduce((a, b) => (b.revision > a.revision ? b : a));
  if (newest.revision > revision && votingKey(newest.voting) !== votingKey(voting)) {
    return queryLockStatus(voters, record, newest.voting, newest.revision);
  }
  const isForRestart = [...answers.values()].some(
    (answer) => answer.isForRestart === true && answer.holder === newest.holder,
  );
  const graces = [...answers.values()].flatMap(({ holder, graceLeftMs }) =>
    holder === newest.holder ? (graceLeftMs ?? []) : [],
  );
  const roundTripMs = farRoundTripMs(voters, voting);
  return {
    holder: newest.holder,
    epoch: newest.epoch,
    isProtected: newest.isProtected,
    ...(newest.use === undefined ? {} : { use: newest.use }),
    remainingMs: remainingMs(voting, answers),
    ...(isForRestart ? { isForRestart } : {}),
    ...(graces.length === 0 ? {} : { graceLeftMs: Math.max(...graces) }),
    ...(roundTripMs === 0 ? {} : { roundTripMs }),
  };
}

/** 0 if the other voters that are reachable make a quorum. */
function farRoundTripMs({ isReachable, roundTripMs }: VoterAccess, voting: Voting): number {
  if (isQuorum(voting, ({ host }) => roundTripMs(host) === 0 && isReachable(host))) return 0;
  return Math.max(...votersOf(voting).map(({ host }) => roundTripMs(host)));
}

function answerOf(answers: Answers, voter: Voter): StatusAnswer | null {
  return [...answers].find(([other]) => sameVoter(other, voter))?.[1] ?? null;
}

/** A takeover needs a majority of voters that no longer protect the lock. So the last voter of the quickest majority
 * decides when the lock can be taken. */
function remainingMs(voting: Voting, answers: Answers): number {
  const ofGroups = groupsOf(voting).map((group) => {
    const ofGroup = group.flatMap((voter) => answerOf(answers, voter)?.remainingMs ?? []);
    return ofGroup.sort((a, b) => a - b)[majority(group.length) - 1] ?? 0;
  });
  return Math.max(...ofGroups);
}

/** Resolves as soon as a majority has answered, unless that majority protects the lock and a further voter is
 * reachable: with that voter the lock may be free sooner. */
function askVoters(
  { peer, isReachable, isFar, onAnswer }: VoterAccess,
  object: ObjectId,
  voting: Voting,
): Promise<Answers> {
  return new Promise((resolve) => {
    const answers = new Map<Voter, StatusAnswer>();
    const missing = new Set(votersOf(voting));
    const isEnough = () =>
      isQuorum(voting, (voter) => answerOf(answers, voter) !== null) &&
      (remainingMs(voting, answers) === 0 || ![...missing].some(({ host }) => isReachable(host)));
    for (const voter of [...missing]) {
      const { host } = voter;
      const timeoutMs = statusTimeoutMs * (isFar(host) && isReachable(host) ? farFactor : 1);
      peer.request(host, 'lease.status', { object }, noPayload, timeoutMs, (error, body) => {
        missing.delete(voter);
        if (error === null) {
          answers.set(voter, body);
          onAnswer(host, body);
        }
        if (missing.size === 0 || isEnough()) resolve(new Map(answers));
      });
    }
  });
}
