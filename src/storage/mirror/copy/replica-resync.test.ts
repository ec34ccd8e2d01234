// A resync that begins while a reconciliation is under way, with replicas whose requests land when the test says so.

import { expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../../test/support/virtual-ports.ts';
import { ProgressMeter } from '../../api/progress.ts';
import { piecesOf } from '../../block/piece-map.ts';
import { type Survey, unsurveyed } from '../../block/range-lists.ts';
import { RegionSet } from '../../block/region-set.ts';
import { Mirror } from '../mirror.ts';
import type { Replica } from '../replica.ts';
import { RepairBudget } from './repair-budget.ts';

const sizeBytes = 2 ** 20;
const pieceBytes = sizeBytes / 16;

import { firstFacts, neverOpened } from '../replica-facts.ts';

function replica(state: Replica['state']) {
  const self = {
    state,
    isReady: true,
    component: { sizeBytes },
    content: new Uint8Array(sizeBytes).fill(1),
    marked: 0,
    /** Copies wait here unless it is null. */
    queue: null as (() => void)[] | null,
    put(offset: number, bytes: Uint8Array) {
      self.content.set(bytes, offset);
      self.marked |= piecesOf(0, offset, bytes.length);
    },
    copy(offset: number, bytes: Uint8Array, _isRepair: boolean, done: () => void) {
      const land = () => {
        self.put(offset, bytes);
        done();
      };
      if (self.queue === null) land();
      else self.queue.push(land);
    },
    read: (at: number, length: number, _kind: string, done: (...all: unknown[]) => void) =>
      done(null, self.content.slice(at, at + length)),
    upkeep: {
      hashes: (_query: object, _accepted: null, done: (hashes: null) => void) => done(null),
      survey: (_ranges: unknown, done: (survey: Survey) => void) => done(unsurveyed),
      pieces: (_first: number, count: number, done: (masks: Uint16Array) => void) =>
        done(new Uint16Array(count).fill(self.marked, 0, 1)),
    },
    flush: (done: () => void) => done(),
    facts: firstFacts(state),
    opening: neverOpened,
    note: () => {},
  };
  return self;
}

it('copies a piece that only the evicted source of the reconciliation had marked', () => {
  const clock = new VirtualClock();
  const [source, second, returning] = [replica('inSync'), replica('joining'), replica('absent')];
  const replicas = [source, second, returning] as unknown as Replica[];
  const mirror = new Mirror(replicas, {
    clock,
    gate: { isOpen: () => true, pass: (proceed) => proceed() },
    canUnmap: true,
    onDirty() {},
    onBadBlock() {},
  });
  for (const one of [source, second]) one.put(0, new Uint8Array(pieceBytes).fill(2));
  source.put(5 * pieceBytes, new Uint8Array(pieceBytes).fill(3));
  const queue: (() => void)[] = [];
  second.queue = queue;
  mirror.markDirty(RegionSet.of([0]));
  const options = {
    isWanted: () => true,
    isRestoring: () => true,
    budget: new RepairBudget(clock),
    onPlanned: (bytes: number) => new ProgressMeter(clock, bytes),
    keepEveryMs: 2000,
  };
  mirror.reconcile(RegionSet.of([0]), replicas.slice(0, 2), options, () => {});
  [source.state, second.state, returning.state] = ['absent', 'inSync', 'syncing'];
  const done = vi.fn<() => void>();
  mirror.resync(mirror.dirtyRegions(), replicas[2] as Replica, options, done);
  for (const land of queue) land();
  expect(done).toHaveBeenCalledOnce();
  expect([second, returning].map(({ content }) => content[5 * pieceBytes])).toEqual([3, 3]);
});
