import { expect, it } from 'vitest';
import { concerns, serialsOf } from './power-record.ts';

const device = { host: 'h1', name: '/data', store: 'old', serials: ['A', 'B'] };
const loss = { ...device, cuts: 1, lostWrites: 5, isAccepted: false };

it('uses serial numbers only if each drive has one', () => {
  const of = (...all: (string | null)[]) =>
    serialsOf(all.map((serial) => ({ name: 'sda', model: null, serial })));
  expect([of('B', 'A'), of('A', null)]).toEqual([['A', 'B'], []]);
});

it.each([
  ['a new file system at another path', { store: 'new', name: '/other' }, true],
  ['one new drive of a mirror', { serials: ['B', 'C'] }, true],
  ['only new drives', { serials: ['C', 'D'] }, false],
  ['the same serial numbers on another host', { host: 'h2', store: 'new' }, false],
  ['unknown drives', { serials: [] }, true],
  ['unknown drives and an unreadable id', { serials: [], store: '' }, true],
  ['unknown drives and a new id', { serials: [], store: 'new' }, false],
])('decides whether a loss still counts with %s, where a pass does not', (_, change, counts) => {
  expect(concerns(loss, { ...device, ...change })).toBe(counts);
  expect(concerns({ ...loss, lostWrites: 0 }, { ...device, ...change })).toBe(false);
});

it('keeps the loss of a main device without serial numbers, whatever its id', () => {
  const main = { ...device, name: 'main', serials: [] };
  expect(concerns({ ...loss, ...main }, { ...main, store: 'new' })).toBe(true);
  expect(concerns(loss, { ...main, store: 'new' })).toBe(false);
});
