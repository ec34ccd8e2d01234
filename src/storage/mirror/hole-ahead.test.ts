import { beforeEach, expect, it } from 'vitest';
import { ClosedRegions } from './closed-regions.ts';
import { DirtyRegions } from './dirty-regions.ts';
import { HoleAhead } from './hole-ahead.ts';

const GiB = 2 ** 30;
let world;

beforeEach(() => {
  const clock = { now: () => world.nowMs, defer: queueMicrotask };
  const dirty = new DirtyRegions(clock, () => {});
  const gate = { isOpen: () => world.hasLease };
  const stripe = { clock, dirty, gate, closed: new ClosedRegions(), sizeBytes: () => 100 * GiB };
  const holes = new HoleAhead(stripe, (offset, length, done) => {
    world.queries += 1;
    done(world.hasLease ? Math.min(length, world.dataAt - offset) : 0);
  });
  world = { holes, dirty, nowMs: 0, hasLease: true, queries: 0, dataAt: 91 * GiB };
});

const ask = (at) =>
  new Promise((done) => world.holes.emptyBytes(at * GiB, 2 * GiB, (bytes) => done(bytes / GiB)));

it('asks the replica only at the two ends of a hole', async () => {
  for (let at = 0; at < 90; at += 2) expect(await ask(at)).toBe(2);
  expect(await ask(90)).toBe(1);
  expect(world.queries).toBe(2);
});

it.each([0, 2, 4])('sees a write that lands after the answer for %i GiB', async (after) => {
  for (let at = 0; at < 6; at += 2) {
    expect(await ask(at)).toBe(2);
    if (at !== after) continue;
    world.dirty.write(7 * 1024, 7 * 1024)();
    world.dataAt = 7 * GiB;
  }
  expect(await ask(6)).toBe(1);
});

it('knows nothing without the lease', async () => {
  await ask(0);
  world.hasLease = false;
  expect(await ask(2)).toBe(0);
});

it('asks again after a second', async () => {
  for (let at = 0; at < 6; at += 2, world.nowMs += 600) await ask(at);
  expect(world.queries).toBe(2);
});
