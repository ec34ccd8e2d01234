import { expect, it } from 'vitest';
import { blame, likeOf, muchBetter } from './outliers.ts';

it.each([
  ['one slow among fast', 10, [100, 90], 100],
  ['two slow among three', 10, [10, 100], 100],
  ['one fast among usual', 100, [100, 100, 1000], null],
  ['the limit itself', 40, [100], null],
  ['no others', 1, [], null],
  ['no measurement', Number.NaN, [100], null],
])('compares rates: %s', (_, own, others, usual) => {
  expect(muchBetter(own, others)).toBe(usual);
});

it('wants a time to be worse by both the factor and the floor', () => {
  expect([muchBetter(1, [0.1], 2), muchBetter(20, [10], 2), muchBetter(4, [4, 1], 2)]).toEqual([
    null,
    null,
    1,
  ]);
});

it('prefers others of the same model', () => {
  const likes = ['a1', 'b1'].map((own) => likeOf(own, ['a1', 'a2', 'b1'], ([model]) => model));
  expect(likes).toEqual([['a2'], ['a1', 'a2']]);
});

it.each([
  [3, '', ''],
  [2, '21', '1,2'],
  [3, '12 21', '1,2'],
  [3, '12 32', '2'],
  [3, '12 23 31', '1,2,3'],
  [4, '12 13', '1,2 1,3'],
  [4, '12 13 41 34', '1 3,4'],
  [4, '12 13 14 23 24', '1 2'],
])('among %d hosts, blames the bad links "%s" on "%s"', (count, bad, blamed) => {
  const hosts = Array.from({ length: count }, (_, index) => index + 1);
  const all = hosts.flatMap((from) => hosts.flatMap((to) => (from === to ? [] : { from, to })));
  const groups = blame(
    all.filter(({ from, to }) => bad.includes(`${from}${to}`)),
    all,
  );
  expect(groups.map((group) => group.hosts.join()).join(' ')).toBe(blamed);
});
