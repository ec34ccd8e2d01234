import { expect, it } from 'vitest';
import { Rounds, type Work } from './slices.ts';

/** Each step uses up its slice. */
function slowRounds() {
  const steps: string[] = [];
  const deferred: (() => void)[] = [];
  const rounds = new Rounds({ now: () => 10 * steps.length, defer: (next) => deferred.push(next) });
  function* round(name: string): Work<void> {
    steps.push(`${name}1`);
    yield;
    steps.push(`${name}2`);
  }
  const turn = async () => deferred.shift()?.();
  return { rounds, round, steps, turn };
}

it('leaves out a round while the last is under way', async () => {
  const { rounds, round, steps, turn } = slowRounds();
  rounds.begin(round('a'));
  rounds.begin(round('b'));
  await turn();
  rounds.begin(round('c'));
  expect(steps).toEqual(['a1', 'a2', 'c1']);
});

it('gives a stopped round no further slice', async () => {
  const { rounds, round, steps, turn } = slowRounds();
  rounds.begin(round('a'));
  rounds.stop();
  await turn();
  expect(steps).toEqual(['a1']);
});
