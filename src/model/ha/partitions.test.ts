import { expect, test } from 'vitest';
import { partitionsOf } from './partitions.ts';

const hosts = ['a', 'b', 'c', 'd', 'e'];
const group = (reports: Record<string, string>) =>
  partitionsOf(
    hosts,
    Object.entries(reports).map(([by, reaches]) => ({ by, reaches: reaches.split('') })),
  );

test('the largest partition comes first, and a host that reaches nobody is one of its own', () => {
  expect(group({ a: 'a', b: 'bde', c: 'c', d: 'bde', e: 'bde' })).toEqual({
    partitions: [['b', 'd', 'e'], ['a'], ['c']],
    brokenLinks: [],
    unknown: [],
  });
});

test('a silent host belongs to whoever reaches it, and is unknown if nobody does', () => {
  expect(group({ a: 'a', b: 'bcd' })).toEqual({
    partitions: [['b', 'c', 'd'], ['a']],
    brokenLinks: [],
    unknown: ['e'],
  });
});

test('a link that works one way is broken, and joins nothing', () => {
  expect(group({ a: 'abc', b: 'abc', c: 'bc', d: 'ad' })).toEqual({
    partitions: [['a', 'b', 'c'], ['d']],
    brokenLinks: [['a', 'c']],
    unknown: ['e'],
  });
});
