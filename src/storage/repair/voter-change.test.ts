import { expect, it } from 'vitest';
import { hostId, storeId } from '../../model/ids.ts';
import type { ObjectRecord, Voter, Voting } from '../../model/record.ts';
import { createVoterChange } from './voter-change.ts';

const voters = (...names: string[]): Voter[] =>
  names.map((name) => ({ host: hostId(name), store: storeId(name), joined: 1 }));

const joint = (from: Voter[], to: Voter[]) =>
  ({ kind: 'namespace', lock: { holder: 'b' }, voters: from, nextVoters: to }) as ObjectRecord;

it('finishes only the change of voters for which it has checked the lease', async () => {
  const retreating = joint(voters('a', 'b', 'w'), voters('b'));
  const returning = joint(voters('b'), voters('a', 'b', 'w'));
  const written: (Voting | null)[] = [];
  for (const current of [retreating, returning]) {
    const change = createVoterChange({
      self: 'b',
      holder: { isHeld: () => true, isSettled: () => true },
      probe: { reached() {} },
      records: {
        async changeVoting(_object: string, decide: (record: ObjectRecord) => Voting | null) {
          written.push(decide(current));
        },
      },
    } as unknown as Parameters<typeof createVoterChange>[0]);
    await change.end(retreating);
  }
  expect(written).toEqual([{ voters: voters('b') }, null]);
});
