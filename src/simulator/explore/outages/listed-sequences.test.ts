import { expect, it } from 'vitest';
import type { ObjectRecord } from '../../../model/record.ts';
import { listedSequenceOf } from './listed-sequences.ts';

const group = (hosts: string) => hosts.split(' ').map((host) => ({ host }));

function sequenceOf(home: string | null, voters: string, leftS: object, isOneSided = false) {
  const retreat = home && { home: group(home), ...(isOneSided && { isOneSided }) };
  const record = { voters: group(voters), ...(retreat && { retreat }) } as unknown as ObjectRecord;
  const awaySinceMs = new Map(Object.entries(leftS).map(([host, at]) => [host, at * 1000]));
  return listedSequenceOf(record, { awaySinceMs, lostVotes: new Set(['lost']), moveMs: 5000 });
}

it('recognises each listed sequence', () => {
  expect(sequenceOf('a lost w', 'lost', {}, true)).toBe('loneVoteLost');
  expect(sequenceOf('h1 h2 h3', 'h2 h3 h4', { h3: 50, h4: 54 })).toBe('newVotersFail');
  expect(sequenceOf('a1 b1 w', 'b1 b2 b3', { b2: 50, b3: 50 }, true)).toBe('roomLosesVoters');
  expect(sequenceOf('a1 b1 w', 'a1 b1 w a2 b2', { w: 1, a2: 50, b2: 51 })).toBe('addedVotersFail');
});

it('excuses nothing else', () => {
  // The votes have not retreated.
  expect(sequenceOf(null, 'h1 h2 h3', { h2: 50, h3: 50 })).toBeNull();
  // The host with the lone vote is only off.
  expect(sequenceOf('a b w', 'b', { b: 50 }, true)).toBeNull();
  // The votes had the time to move on.
  expect(sequenceOf('h1 h2 h3', 'h2 h3 h4', { h3: 50, h4: 56 })).toBeNull();
  // One of the two was a voter anyway.
  expect(sequenceOf('a1 b1 w', 'a1 b1 w a2 b2', { w: 1, a1: 50, b2: 51 })).toBeNull();
});
