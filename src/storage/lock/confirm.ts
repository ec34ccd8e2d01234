// Both ends of `lease.confirm`. A holder counts a voter for its lease only after this exchange, so mutual exclusion
// rests on it: a voter confirms a lock only if its own accepted record names that holder, epoch and set of voters, and
// only once the lock is durable. Otherwise a crash could make the voter forget a lock that it has promised to protect.

import type { HostId, ObjectId } from '../../model/ids.ts';
import { noPayload } from '../../peer/frame.ts';
import type { Peer } from '../../peer/peer.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import type { Registers } from '../register/registers.ts';
import { farFactor } from '../register/timeouts.ts';
import { votingKey } from './lease.ts';
import type { ConfirmAnswer, ConfirmRequest, LockMessages } from './messages.ts';
import type { VoterLinks } from './quorums.ts';
import type { LeaseVoter } from './voter.ts';

type Acceptor = Pick<Registers, 'accepted' | 'saveAgain'>;

/** The voter's end. */
export function serveConfirmations(peer: Peer, acceptor: Acceptor, voter: LeaseVoter): void {
  typedPeer<LockMessages>(peer).on('lease.confirm', (from, request, _payload, reply) =>
    reply.ok(confirm(acceptor, voter, from, request)),
  );
}

function confirm(
  acceptor: Acceptor,
  voter: LeaseVoter,
  holder: HostId,
  { locks }: ConfirmRequest,
): ConfirmAnswer {
  const confirmed: ObjectId[] = [];
  const notYet: ObjectId[] = [];
  for (const { object, epoch, voting } of locks) {
    const accepted = acceptor.accepted(object);
    const record = accepted?.record;
    const carriesLock =
      record?.kind === 'namespace' &&
      record.lock.holder === holder &&
      record.lock.epoch === epoch &&
      votingKey(record) === voting;
    if (!carriesLock) continue;
    if (accepted?.isLockDurable) {
      voter.confirmed(record);
      confirmed.push(object);
    } else {
      notYet.push(object);
      acceptor.saveAgain(object);
    }
  }
  const number = voter.number(holder);
  return { number, confirmed, ...(notYet.length > 0 ? { notYet } : {}) };
}

/** The holder's end. */
export function confirmationClient(
  peer: Peer,
  timeoutMs: number,
  isFar: (host: HostId) => boolean,
): VoterLinks['confirm'] {
  const typed = typedPeer<LockMessages>(peer);
  const timeoutOf = (host: HostId) => timeoutMs * (isFar(host) ? farFactor : 1);
  return (host, request, done) =>
    typed.request(host, 'lease.confirm', request, noPayload, timeoutOf(host), (error, answer) =>
      done(error === null ? answer : null),
    );
}
