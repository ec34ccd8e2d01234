// Batches a proposer's messages to each voter within one turn of the event loop. Changes of many records share one
// message and are answered together; commit notifications share another one. A message costs as much as several
// changes.

import { asHoldfastError, type HoldfastError } from '../../model/errors.ts';
import type { HostId, Incarnation, ObjectId } from '../../model/ids.ts';
import { sameVoter, type Voter } from '../../model/record.ts';
import type { TypedPeer } from '../../peer/typed-peer.ts';
import type { Clock } from '../../ports/clock.ts';
import { encodeChanges } from './change-batch.ts';
import type { AcceptorAnswer, Change, ChangesHead, RegisterMessages } from './messages.ts';
import type { VoterTimeouts } from './timeouts.ts';

/** A change in progress, the same for all its voters. */
export interface Proposal {
  readonly change: Change;
  /** The change as text, encoded once for all voters. */
  readonly text: string;
  /** Called once for each voter. `voter` equals the one that was given, but may be another object. */
  answered(voter: Voter, error: HoldfastError | null, answer: AcceptorAnswer | null): void;
}

/** Limits of one message: all that it writes shares one entry of the voter's journal. */
const maxChanges = 256;
const maxCharacters = 256 * 1024;

interface Lane {
  readonly voter: Voter;
  proposals: Proposal[];
  characters: number;
}

const accepted: AcceptorAnswer = { answer: 'accepted' };

export class Outbox {
  readonly #peer: TypedPeer<RegisterMessages>;
  readonly #clock: Clock;
  readonly #incarnation: Incarnation;
  readonly #timeouts: VoterTimeouts;
  readonly #lanes: Lane[] = [];
  readonly #commits = new Map<HostId, (ObjectId | number)[]>();
  #isScheduled = false;

  constructor(
    peer: TypedPeer<RegisterMessages>,
    clock: Clock,
    incarnation: Incarnation,
    timeouts: VoterTimeouts,
  ) {
    this.#peer = peer;
    this.#clock = clock;
    this.#incarnation = incarnation;
    this.#timeouts = timeouts;
  }

  /** Sends the change to the voter soon, and passes on its answer. */
  propose(voter: Voter, proposal: Proposal): void {
    const lane = this.#laneOf(voter);
    lane.proposals.push(proposal);
    lane.characters += proposal.text.length;
    this.#schedule();
  }

  /** Notifies the host soon that the record accepted in this ballot is chosen. */
  notifyChosen(host: HostId, object: ObjectId, counter: number): void {
    this.#commits.getOrInsert(host, []).push(object, counter);
    this.#schedule();
  }

  /** Sends everything that is waiting, now. */
  flush(): void {
    for (const [host, chosen] of this.#commits) {
      this.#peer.send(host, 'register.chosen', { incarnation: this.#incarnation, chosen });
    }
    this.#commits.clear();
    const lanes = this.#lanes.splice(0);
    let last: { readonly proposals: readonly Proposal[]; readonly bytes: Uint8Array } | null = null;
    for (const { voter, proposals } of lanes) {
      // Most objects have the same voters, which are therefore sent the same changes: encode them only once.
      const isSame: boolean = last !== null && sameItems(last.proposals, proposals);
      const bytes: Uint8Array =
        last !== null && isSame ? last.bytes : encodeChanges(proposals.map(({ text }) => text));
      last = { proposals, bytes };
      this.#send(voter, proposals, bytes);
    }
  }

  #send(voter: Voter, proposals: readonly Proposal[], bytes: Uint8Array): void {
    const own = voter.host === this.#peer.self;
    const head: ChangesHead = own
      ? { voter, incarnation: this.#incarnation, changes: proposals.map(({ change }) => change) }
      : { voter, incarnation: this.#incarnation };
    this.#peer.request(
      voter.host,
      'register.changes',
      head,
      bytes,
      this.#timeouts.answerMs(voter.host),
      (error, body) => {
        const others = body ?? [];
        let next = 0;
        let failure: HoldfastError | null = null;
        for (let place = 0; place < proposals.length; place += 1) {
          const other = others[next];
          const isOther = other !== undefined && other[0] === place;
          if (isOther) next += 1;
          const answer = isOther ? other[1] : accepted;
          try {
            proposals[place]?.answered(voter, error, error === null ? answer : null);
          } catch (thrown) {
            // An error in one callback must not keep the others from their answers.
            failure ??= asHoldfastError(thrown, 'internal');
          }
        }
        if (failure !== null) throw failure;
      },
    );
  }

  #laneOf(voter: Voter): Lane {
    for (const lane of this.#lanes) {
      const hasRoom = lane.proposals.length < maxChanges && lane.characters < maxCharacters;
      if (hasRoom && sameVoter(lane.voter, voter)) return lane;
    }
    const lane = { voter, proposals: [], characters: 0 };
    this.#lanes.push(lane);
    return lane;
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.defer(() => {
      this.#isScheduled = false;
      this.flush();
    });
  }
}

function sameItems<Item>(a: readonly Item[], b: readonly Item[]): boolean {
  if (a.length !== b.length) return false;
  for (let index = 0; index < a.length; index += 1) if (a[index] !== b[index]) return false;
  return true;
}
