// Serves the `register.*` messages: checks what must not reach the journal, and passes each request to the acceptor.

import type { Ballot } from '../../model/ballot.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId, ObjectId } from '../../model/ids.ts';
import type { ObjectRecord } from '../../model/record.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedReply, typedPeer } from '../../peer/typed-peer.ts';
import type { Log } from '../../ports/log.ts';
import type { Acceptor } from './acceptor.ts';
import { decodeChanges } from './change-batch.ts';
import type { RegisterMessages } from './messages.ts';
import { shortAnswer, wholeAccept } from './short-forms.ts';

export interface LearnerEvents {
  /** Called when a proposer notified this voter that a record is committed; it notifies the other voters, too. */
  readonly onLearned: (record: ObjectRecord, ballot: Ballot) => void;
  /** Called when `host` says that newer records of these objects are committed than this voter has accepted. */
  readonly onMissed: (host: HostId, objects: readonly ObjectId[]) => void;
}

export function serveAcceptor(
  untyped: Peer,
  acceptor: Acceptor,
  log: Log,
  { onLearned, onMissed }: LearnerEvents,
): void {
  const peer = typedPeer<RegisterMessages>(untyped);
  peer.on('register.prepare', (from, request, _payload, reply) =>
    acceptor.prepare(from, request, (error, answer) =>
      answerTo(reply)(error, answer && shortAnswer(request, answer)),
    ),
  );
  peer.on('register.accept', (from, request, _payload, reply) => {
    assertRecord(request.record);
    acceptor.accept(from, request, answerTo(reply));
  });
  peer.on('register.acceptShort', (from, short, _payload, reply) => {
    const request = wholeAccept(short, acceptor.state(short.object)?.accepted ?? null);
    if (request === null) return reply.ok({ answer: 'behind' });
    assertRecord(request.record);
    acceptor.accept(from, request, answerTo(reply));
  });
  peer.on('register.changes', (from, head, payload, reply) => {
    // Parsed changes are taken only from this host itself. From others the payload counts, because its bytes are what
    // goes into the journal.
    const own = from === peer.self ? head.changes : undefined;
    const changes = own ?? decodeChanges(payload, from, head.incarnation);
    try {
      acceptor.acceptChanges(from, head, changes, payload, (error, answer) => {
        if (error !== null) reply.fail(error);
        else reply.ok(answer);
      });
    } catch (error) {
      // Some of the changes may have been accepted. So the error must not be a refusal, which would say that none was.
      log.error(`changes from ${from} failed: ${String(error)}`);
      reply.fail(new HoldfastError('internal', `changes failed on ${peer.self}: ${String(error)}`));
    }
  });
  peer.on('register.learn', (_from, request, _payload, reply) => {
    if (request.record !== null) assertRecord(request.record);
    acceptor.learn(request, answerTo(reply));
  });
  peer.on('register.chosen', (from, { incarnation, chosen }) => {
    const missed: ObjectId[] = [];
    for (let at = 0; at < chosen.length; at += 2) {
      const object = chosen[at] as ObjectId;
      const ballot = { counter: chosen[at + 1] as number, host: from, incarnation };
      const record = acceptor.chosen(object, ballot);
      if (record === null) missed.push(object);
      else if (record !== 'newer') onLearned(record, ballot);
    }
    if (missed.length > 0) onMissed(from, missed);
  });
}

/** The acceptor calls back with an error or an answer, never with neither. */
function answerTo<Answer>(reply: TypedReply<Answer>) {
  return (error: HoldfastError | null, answer: Answer | null): void => {
    if (error !== null) reply.fail(error);
    else reply.ok(answer as Answer);
  };
}

/** Refuses a record without voters: a stored one must be usable at the next start. */
function assertRecord(record: ObjectRecord): void {
  if (Array.isArray(record?.voters)) return;
  throw new HoldfastError('bad-request', 'A record must name its voters');
}
