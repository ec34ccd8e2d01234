// Reads back what `journaling.ts` writes. Each entry moves the states on, or is skipped if they are as new already. See
// docs/internals/protocols/register.md, "Changes instead of records".

import { type Ballot, compareBallots, formatBallot } from '../../model/ballot.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { ObjectId } from '../../model/ids.ts';
import { sameVoter } from '../../model/record.ts';
import { type Committed, type Dropped, decodeEntry } from './acceptor-state.ts';
import { changedFrom, type JournaledHead, readJournaled } from './change-batch.ts';
import type { Forgotten } from './forgotten-ids.ts';
import type { Register } from './journaling.ts';
import type { Change } from './messages.ts';

type Registers = Map<ObjectId, Register>;

/** Throws if the bytes are not an entry, or if a change lacks the base that it was made from. Neither happens with
 * entries that this program wrote and the journal found intact. */
export function replay(registers: Registers, forgotten: Forgotten, bytes: Uint8Array): void {
  const entry = decodeEntry(bytes);
  if ('forgotten' in entry || 'dropped' in entry) {
    drop(registers, forgotten, entry);
  } else if ('state' in entry) {
    const { state } = entry;
    registers.set(entry.object, {
      state,
      version: 0,
      durableVersion: 0,
      lockVersion: 0,
      written: null,
    });
  } else if ('head' in entry) {
    for (const change of readJournaled(entry.head, entry.changes)) {
      takeChange(registers, entry.head, change);
    }
  } else {
    for (const committed of entry.committed) commit(registers, committed);
    for (const id of entry.forgottenIds ?? []) forgotten.mixed.add(id);
    for (const id of entry.forgottenVms ?? []) forgotten.vms.add(id);
  }
}

export function drop(registers: Registers, forgotten: Forgotten, entry: Dropped): void {
  registers.delete(entry.object);
  if ('forgotten' in entry) forgotten.mixed.add(entry.object);
  if (entry.vm === undefined) return;
  forgotten.vms.add(entry.object);
  forgotten.vms.add(entry.vm);
}

function takeChange(registers: Registers, head: JournaledHead, change: Change): void {
  const { object, ballot, base, nextBallot } = change;
  const register = registers.get(object);
  // The register was forgotten, or belongs to another voter by now: a compacted file begins with newer states.
  if (register === undefined || !sameVoter(register.state.voter, head.voter)) return;
  const { accepted, promised } = register.state;
  if (compareBallots(accepted?.ballot ?? null, ballot) >= 0) return;
  if (accepted === null || compareBallots(accepted.ballot, base) !== 0) {
    const found = formatBallot(accepted?.ballot ?? null);
    const what = `The change ${formatBallot(ballot)} of ${object} is made from ${formatBallot(base)}`;
    throw new HoldfastError('store-damaged', `${what}, and the journal leads to ${found}`);
  }
  register.state = {
    ...register.state,
    promised: newest(promised, nextBallot),
    accepted: changedFrom(accepted, change),
    committed: false,
  };
}

function commit(registers: Registers, { host, incarnation, of }: Committed): void {
  for (let at = 0; at < of.length; at += 2) {
    const register = registers.get(of[at] as ObjectId);
    const ballot = { counter: of[at + 1] as number, host, incarnation };
    const accepted = register?.state.accepted ?? null;
    if (register === undefined || accepted === null) continue;
    if (compareBallots(accepted.ballot, ballot) !== 0) continue;
    register.state = { ...register.state, committed: true };
  }
}

export function newest(a: Ballot | null, b: Ballot | null): Ballot | null {
  return compareBallots(a, b) >= 0 ? a : b;
}
