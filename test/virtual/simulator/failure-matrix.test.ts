// A sample of the failure matrix still has the stored outcomes, from which the manual's table is made. `make failure-matrix`
// runs all pairs.

import { expect, test } from 'vitest';
import { type Pair, pairs } from '../../../scripts/failure-matrix/pairs.ts';
import { areAlike, changes, readResults } from '../../../scripts/failure-matrix/results.ts';
import { runTrial } from '../../../scripts/failure-matrix/trial.ts';
import { inOwnTurn } from '../../../src/platform/promises.ts';

const [on, off] = [readResults(true), readResults(false)];

test('each pair has stored outcomes, and none loses data that is kept without the mechanisms', () => {
  const ids = pairs.map(({ id }) => id);
  expect([[...on.keys()], [...off.keys()]]).toEqual([ids, ids]);
  expect(changes(off, on).filter((change) => change.on === 'lost')).toEqual([]);
});

test.each([
  ['two-nodes/host+witness@5m', true],
  ['three-hosts/maintenance+host@5m', true],
  ['two-nodes/link+host@0s', false],
])('%s has its stored outcomes', async (id, isPrepared) => {
  const pair = pairs.find((it) => it.id === id) as Pair;
  const { result, problems } = await inOwnTurn(() => runTrial(pair, isPrepared));
  expect(problems).toEqual([]);
  const stored = (isPrepared ? on : off).get(id);
  expect(areAlike(result, stored), JSON.stringify({ result, stored })).toBe(true);
});
