// One stripe with many regions that its last writer has left open.

import { expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { HoldfastError } from '../../model/errors.ts';
import { limits } from '../../model/limits.ts';
import { LinkedList } from '../../model/primitives/linked-list.ts';
import { unsurveyed } from '../block/range-lists.ts';
import { RegionSet } from '../block/region-set.ts';
import { RepairBudget } from './copy/repair-budget.ts';
import { Mirror } from './mirror.ts';
import type { Replica } from './replica.ts';

const bytes = new Uint8Array(4096);

type Done = (error: HoldfastError | null, it: Uint8Array) => void;

/** A mirror of one copy. `flushed` lets its flushes land. */
function alone(): { mirror: Mirror; flushed: () => void } {
  const flushes: (() => void)[] = [];
  const replica = {
    state: 'inSync',
    isReady: true,
    component: { sizeBytes: limits.maxDiskBytes },
    flush: (landed: () => void) => flushes.push(landed),
    read: (
      _at: number,
      _length: number,
      _kind: string,
      done: (error: null, it: Uint8Array) => void,
    ) => done(null, bytes),
  };
  const mirror = mirrorOf([replica as unknown as Replica]);
  return { mirror, flushed: () => flushes.splice(0).forEach((landed) => landed()) };
}

const options = () => ({ budget: new RepairBudget(new VirtualClock()), isWanted: () => true });

function mirrorOf(replicas: Replica[]): Mirror {
  return new Mirror(replicas, {
    clock: new VirtualClock(),
    gate: { isOpen: () => true, pass: (proceed) => proceed() },
    canUnmap: true,
    onDirty() {},
    onBadBlock() {},
  });
}

it('opens any number of regions where no copy is behind', () => {
  const { mirror, flushed } = alone();
  const regions = Array.from({ length: 50_000 }, (_, index) => index);
  const did: string[] = [];
  mirror.reconcile(RegionSet.of(regions), [], options(), () => did.push('reconciled'));
  mirror.read(49_999 * limits.regionBytes, 4096, () => did.push('read'));
  mirror.read(50_000 * limits.regionBytes, 4096, () => did.push('read elsewhere'));
  expect(did).toEqual(['read elsewhere']);
  flushed();
  expect(did).toEqual(['read elsewhere', 'read', 'reconciled']);
});

it('closes many regions without comparing each with all others', () => {
  const { mirror, flushed } = alone();
  const compared = vi.spyOn(LinkedList.prototype, 'after');
  const scattered = Array.from({ length: 1000 }, (_, index) => 3 * index);
  mirror.reconcile(RegionSet.of(scattered), [], options(), () => {});
  flushed();
  expect(compared.mock.calls.length).toBeLessThan(scattered.length);
  compared.mockRestore();
});

it('makes copies equal though the source fails while it is read block by block', () => {
  const sizeBytes = 2 * limits.blockBytes;
  const replica = (host: string, state: Replica['state'], value: number) => {
    const content = new Uint8Array(sizeBytes).fill(value);
    return {
      state,
      isReady: true,
      component: { host, sizeBytes },
      content,
      flush: (landed: () => void) => landed(),
      upkeep: {
        pieces: (_first, _count, done) => done(null),
        survey: (_ranges, done) => done(unsurveyed),
        hashes: (_query, _accepted, done) => done(null),
      },
      copy(at: number, written: Uint8Array, _isRepair: boolean, landed: () => void) {
        content.set(written, at);
        landed();
      },
      read(at: number, length: number, _kind: string, done: Done) {
        done(null, content.slice(at, at + length));
      },
    };
  };
  const source = replica('host-1', 'inSync', 1);
  const second = replica('host-2', 'joining', 2);
  const third = replica('host-3', 'joining', 3);
  const { read } = source;
  // A crash has left a block half written, so the region is read block by block. The source fails at the second block.
  source.read = (at, length, adopt, done) => {
    if (length > limits.blockBytes) {
      return done(new HoldfastError('unsettled-block', 'half written'), bytes);
    }
    if (at > 0) Object.assign(source, { state: 'failing', isReady: false });
    if (at > 0) Object.assign(second, { state: 'inSync' });
    read(at, length, adopt, done);
  };
  const replicas = [source, second, third] as unknown as Replica[];
  const done = vi.fn<() => void>();
  mirrorOf(replicas).reconcile(RegionSet.of([0]), replicas, options(), done);
  expect(done).toHaveBeenCalledOnce();
  expect(third.content).toEqual(second.content);
});

it('lets a request through when all of its regions are open', () => {
  const { mirror, flushed } = alone();
  const read = vi.fn<() => void>();
  mirror.reconcile(RegionSet.of([1, 2, 4]), [], options(), () => {});
  mirror.read(0, 5 * limits.regionBytes, read);
  expect(read).not.toHaveBeenCalled();
  flushed();
  expect(read).toHaveBeenCalledOnce();
});
