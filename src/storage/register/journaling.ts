// The journal entries of registers. What an entry contains is decided when its batch is formed. A state is written as
// it is at that moment. Changes are written if the journal leads to the records that they were made from; otherwise the
// whole state is. See docs/internals/protocols/register.md, "Changes instead of records".

import { type Ballot, compareBallots } from '../../model/ballot.ts';
import type { HoldfastError } from '../../model/errors.ts';
import type { HostId, ObjectId } from '../../model/ids.ts';
import type { ObjectRecord } from '../../model/record.ts';
import type { EntrySource } from '../journal/journal.ts';
import { type AcceptorState, type Committed, encodeEntry } from './acceptor-state.ts';
import { encodeJournaled } from './change-batch.ts';
import type { Change, ChangesHead } from './messages.ts';

export interface Register {
  state: AcceptorState;
  /** Number of the present state. The state `durableVersion`, or a newer one, is on the disk. */
  version: number;
  durableVersion: number;
  /** The version since which the accepted record has named the same holder, epoch and voters without a break. */
  lockVersion: number;
  /** The accepted ballot that replaying the journal leads to, up to the entry that is being encoded. Null if there is
   * none, or if an append failed. */
  written: Ballot | null;
}

/** The state of one register, as it is when the entry is written. */
export class StateEntry implements EntrySource {
  readonly #object: ObjectId;
  readonly #register: Register;
  #version: number;

  constructor(object: ObjectId, register: Register) {
    this.#object = object;
    this.#register = register;
    this.#version = register.version;
  }

  encode(): readonly Uint8Array[] {
    this.#version = this.#register.version;
    return [encodeWhole(this.#object, this.#register)];
  }

  settle(error: HoldfastError | null): void {
    settle(this.#register, this.#version, error);
  }
}

export interface Taken {
  /** Index of the change in its message. */
  readonly place: number;
  readonly change: Change;
  /** The record that the change led to. */
  readonly record: ObjectRecord;
  readonly register: Register;
  /** The version that the change led to, or the newer one that is written instead. */
  version: number;
  /** The change was accepted before, and only a promise may be new: then the change itself is not written. */
  readonly isRepeated: boolean;
}

/** The changes of one message that were accepted. */
export class ChangesEntry implements EntrySource {
  readonly taken: Taken[] = [];
  readonly #host: HostId;
  readonly #head: ChangesHead;
  readonly #bytes: Uint8Array;
  readonly #without: number[] = [];

  constructor(host: HostId, head: ChangesHead, bytes: Uint8Array) {
    this.#host = host;
    this.#head = head;
    this.#bytes = bytes;
  }

  leaveOut(place: number): void {
    this.#without.push(place);
  }

  encode(): readonly Uint8Array[] {
    const states: Uint8Array[] = [];
    let count = 0;
    for (const one of this.taken) {
      const { change, register, place } = one;
      if (!one.isRepeated && compareBallots(register.written, change.base) === 0) {
        register.written = change.ballot;
        count += 1;
        continue;
      }
      this.#without.push(place);
      if (!one.isRepeated && compareBallots(register.written, change.ballot) >= 0) continue;
      one.version = register.version;
      states.push(encodeWhole(change.object, register));
    }
    if (count === 0) return states;
    const { voter, incarnation } = this.#head;
    const head = { host: this.#host, incarnation, voter, without: this.#without };
    return [encodeJournaled(head, this.#bytes), ...states];
  }

  settle(error: HoldfastError | null): void {
    for (const { register, version } of this.taken) settle(register, version, error);
  }
}

/** Says which accepted records are known to be committed. This only avoids needless finishing after a restart, so
 * nobody has to wait for it. */
export class CommittedEntry implements EntrySource {
  readonly #committed: Committed[] = [];
  readonly #begun: () => void;

  /** `begun` is called when the entry is encoded: later commits need another entry. */
  constructor(begun: () => void) {
    this.#begun = begun;
  }

  add(object: ObjectId, { host, incarnation, counter }: Ballot): void {
    const last = this.#committed.at(-1);
    if (last?.host === host && last.incarnation === incarnation) last.of.push(object, counter);
    else this.#committed.push({ host, incarnation, of: [object, counter] });
  }

  encode(): readonly Uint8Array[] {
    this.#begun();
    return [encodeEntry({ committed: this.#committed })];
  }
}

function encodeWhole(object: ObjectId, register: Register): Uint8Array {
  const { state } = register;
  register.written = state.accepted?.ballot ?? null;
  return encodeEntry({ object, state });
}

function settle(register: Register, version: number, error: HoldfastError | null): void {
  // After a failed append the content of the file is unknown, so later entries must not build upon it.
  if (error !== null) register.written = null;
  else if (version > register.durableVersion) register.durableVersion = version;
}
