import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { mayBeInSet, replicaTransitions, stateAfter } from './replica-states.ts';

const edges = Object.entries(replicaTransitions).flatMap(([event, { from, to }]) =>
  from.map((state) => ({ event, from: state, to })),
);

it('lets a replica serve only after it has joined', () => {
  expect(edges.filter(({ to }) => to === 'inSync').map(({ from }) => from)).toEqual(['joining']);
  expect(stateAfter('syncing', 'serve')).toBeNull();
  expect(stateAfter('absent', 'join')).toBeNull();
});

it('stops the writes to a replica that may be in the set only through an eviction', () => {
  const dropped = edges.filter(({ from, to }) => to === 'absent' && mayBeInSet(from));
  expect(dropped.map(({ from }) => from)).toEqual(['failing']);
});

it('is drawn in the protocol page', () => {
  const page = readFileSync('docs/internals/protocols/disk.md', 'utf8');
  const drawn = [...page.matchAll(/^ +(\w+) --> (\w+): (\w+)$/gm)].map(([line]) => line.trim());
  const moves = edges.filter(({ from, to }) => from !== to);
  expect(drawn.sort()).toEqual(moves.map((it) => `${it.from} --> ${it.to}: ${it.event}`).sort());
});
