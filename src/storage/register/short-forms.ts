// Short forms of promises and accepts for a witness's line, so that a change costs the same whatever the size of its record.
// A ballot has one value, so a ballot that both ends know stands for its record. This is only an encoding: the proposer and
// the acceptor see whole messages. See docs/internals/protocols/far-witness.md.

import { type Ballot, compareBallots } from '../../model/ballot.ts';
import type { HostId, ObjectId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { ObjectRecord } from '../../model/record.ts';
import { noPayload } from '../../peer/frame.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedDone, typedPeer } from '../../peer/typed-peer.ts';
import type {
  AcceptorAnswer,
  AcceptRequest,
  Chosen,
  PrepareRequest,
  RegisterMessages,
  ShortAcceptRequest,
} from './messages.ts';
import { difference, patched } from './patch.ts';

/** A promise without its record. */
const shortPromiseBytes = 512;

type Done = TypedDone<AcceptorAnswer>;

interface ShortFormsOptions {
  readonly peer: Peer;
  readonly isFar: (host: HostId) => boolean;
  /** The newest committed record that this host knows. */
  readonly known: (object: ObjectId) => Chosen | null;
  /** Adds flow control, for which it gets the expected size of each reply. */
  readonly paced: (replyBytes: (to: HostId, type: string, body: JsonValue) => number) => Peer;
  readonly learnTimeoutMs: number;
}

/** The proposer's end. */
export function withShortForms(options: ShortFormsOptions): Peer {
  const { isFar, known } = options;
  /** Voters that have sent a short promise in the present session. */
  const able = new Set<HostId>();
  options.peer.onSession((host) => able.delete(host));
  const paced = options.paced((to, type, body) => {
    if (type !== 'register.prepare') return 0;
    const { object } = body as unknown as PrepareRequest;
    return able.has(to) ? shortPromiseBytes : JSON.stringify(known(object)).length;
  });
  const peer = typedPeer<RegisterMessages>(paced);

  function prepare(to: HostId, request: PrepareRequest, timeoutMs: number, done: Done): void {
    const base = known(request.object);
    const body = base === null ? request : { ...request, known: base.ballot };
    peer.request(to, 'register.prepare', body, noPayload, timeoutMs, (error, answer, payload) => {
      if (
        error !== null ||
        base === null ||
        !isPromiseOf(answer, base.ballot) ||
        answer.record !== null
      )
        return done(error, answer, payload);
      able.add(to);
      done(null, { ...answer, record: base.record }, payload);
    });
  }

  function accept(to: HostId, request: AcceptRequest, timeoutMs: number, done: Done): void {
    const sendWhole = () =>
      peer.request(to, 'register.accept', request, noPayload, timeoutMs, done);
    const { record, ...rest } = request;
    const base = able.has(to) ? known(request.object) : null;
    const patch = base && difference(base.record, record);
    if (base === null || patch === null) return sendWhole();
    const body = { ...rest, base: base.ballot, patch };
    peer.request(
      to,
      'register.acceptShort',
      body,
      noPayload,
      timeoutMs,
      (error, answer, payload) =>
        error === null && answer.answer === 'behind' ? sendWhole() : done(error, answer, payload),
    );
  }

  const shortened: Record<string, unknown> = {
    'register.prepare': prepare,
    'register.accept': accept,
  };
  return {
    ...paced,
    send(to, type, body, payload = noPayload) {
      // It may carry a whole record, and only a request counts for flow control.
      if (type === 'register.learn' && isFar(to))
        paced.request(to, type, body, payload, options.learnTimeoutMs, () => {});
      else paced.send(to, type, body, payload);
    },
    request(to, type, body, payload, timeoutMs, done) {
      const send = isFar(to) ? (shortened[type] as Send | undefined) : undefined;
      if (send === undefined) paced.request(to, type, body, payload, timeoutMs, done);
      else send(to, body, timeoutMs, done);
    },
  };
}

type Send = (to: HostId, body: JsonValue, timeoutMs: number, done: TypedDone<JsonValue>) => void;

function isPromiseOf(
  answer: AcceptorAnswer,
  ballot: Ballot,
): answer is Extract<AcceptorAnswer, { answer: 'promised' }> {
  return answer.answer === 'promised' && compareBallots(answer.ballot, ballot) === 0;
}

/** The voter's end: leaves out the record that the proposer knows. */
export function shortAnswer({ known }: PrepareRequest, answer: AcceptorAnswer): AcceptorAnswer {
  return known !== undefined && isPromiseOf(answer, known) ? { ...answer, record: null } : answer;
}

/** The voter's end. Null: it has accepted another ballot than the base, so it cannot read the patch. */
export function wholeAccept(
  { base, patch, ...request }: ShortAcceptRequest,
  accepted: { readonly ballot: Ballot; readonly record: ObjectRecord } | null,
): AcceptRequest | null {
  if (accepted === null || compareBallots(accepted.ballot, base) !== 0) return null;
  return { ...request, record: patched(accepted.record, patch) };
}
