// The decisions of a comparison, with replicas that answer what the test says.

import { expect, it } from 'vitest';
import { GrainHashes, type GrainState } from '../../block/grain-hashes.ts';
import type { Range } from '../../block/piece-map.ts';
import type { Replica } from '../replica.ts';
import { DataComparison } from './data-comparison.ts';
import type { CopyKind } from './range-copy.ts';

const block = { offset: 0, length: 4096 };

function replica(verdict: GrainState, content = 1) {
  const self = {
    state: 'inSync',
    isReady: true,
    verdict,
    content,
    queries: 0,
    flush: (done: () => void) => done(),
    upkeep: {
      token: 'first',
      hashes(_query: object, accepted: GrainHashes | null, done: (hashes: GrainHashes) => void) {
        const hashes = GrainHashes.blank(1);
        self.queries += 1;
        hashes.setHash(0, Uint8Array.of(self.content));
        hashes.setState(0, self.verdict);
        if (accepted?.agrees(hashes, 0) === true) self.verdict = 'good';
        hashes.setState(0, self.verdict);
        done(hashes);
      },
    },
  };
  return self;
}

const newComparison = () => new DataComparison({ gate: { isOpen: () => true } });

function isCopied(replicas: readonly object[], kind: CopyKind, comparison = newComparison()) {
  let left: readonly Range[] = [block];
  comparison.narrow([block], replicas as Replica[], kind, (differing) => {
    left = differing;
  });
  return left.length > 0;
}

it('adopts an unsettled block only if every replica has the same bytes', () => {
  const replicas = [replica('unsettled'), replica('unsettled'), replica('good', 2)];
  expect(isCopied(replicas, 'reconciliation')).toBe(true);
  expect(replicas.map(({ verdict }) => verdict)).toEqual(['unsettled', 'unsettled', 'good']);
});

it("adopts no unsettled block of a resync's source, which has not asked the other replicas", () => {
  const source = replica('unsettled');
  expect(isCopied([source, replica('good')], { isRepair: true })).toBe(true);
  expect(source.verdict).toBe('unsettled');
  expect(isCopied([replica('good'), replica('unsettled')], { isRepair: true })).toBe(false);
});

it('compares seldom while everything differs, and resumes when blocks are equal', () => {
  const comparison = newComparison();
  const [source, target] = [replica('good'), replica('good', 2)];
  const copies = (count: number) =>
    Array.from({ length: count }).filter(() => isCopied([source, target], {}, comparison)).length;
  expect(copies(1000)).toBe(1000);
  expect(target.queries).toBeLessThan(40);
  target.content = 1;
  expect(copies(1000)).toBeLessThan(32);
});
