import { expect, it } from 'vitest';
import { factsAfter, firstFacts } from './replica-facts.ts';

const after = (steps, first = 'inSync') =>
  steps.reduce(
    (facts, [state, event, value = 0]) =>
      facts && factsAfter(state, event, { facts, nowMs: 7, value }),
    firstFacts(first),
  );

it('keeps its doubts through an eviction and a join, until a resync has ended', () => {
  const doubted = [
    ['inSync', 'damaged'],
    ['inSync', 'outvoted'],
    ['failing', 'evicted'],
    ['absent', 'detached'],
    ['joining', 'joined'],
  ];
  expect(after(doubted).doubts).toEqual({ wasDamaged: true, isOutvoted: true });
  expect(after([...doubted, ['inSync', 'resynced']]).doubts).toEqual({});
});

it('forgets the version with which it left once it has joined again', () => {
  const left = [['failing', 'leftWhole', 5]];
  expect(after(left).leftWholeAt).toBe(5);
  expect(after([...left, ['joining', 'joined', 9]])).toMatchObject({
    leftWholeAt: undefined,
    joinedAtVersion: 9,
  });
});

it.each([
  [[['syncing', 'resynced']]],
  [[['absent', 'joined']]],
  [[['inSync', 'detached']]],
  [
    [
      ['absent', 'leaves'],
      ['absent', 'leaves'],
    ],
  ],
])('refuses %j', (steps) => {
  expect(after(steps)).toBeNull();
});
