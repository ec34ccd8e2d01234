// The write-intent records on a device that fails, and loses its power at any moment: whatever `set` has let through is
// covered by what is found afterwards, unless the writer has cleared it since.

import { describe, expect, it, vi } from 'vitest';
import { seedCount } from '../../../../test/support/effort.ts';
import { SeededRandom } from '../../../../test/support/seeded-random.ts';
import { TestDisk, VirtualClock } from '../../../../test/support/virtual-ports.ts';
import { plainIntent } from '../../../../test/support/write-intent.ts';
import { DiskError, type DiskFile } from '../../../ports/disk.ts';
import { readFrom, syncFile } from '../../../ports/disk-calls.ts';
import { piecesOf } from '../../block/piece-map.ts';
import { RegionSet } from '../../block/region-set.ts';
import { bitmapOffset } from '../layout.ts';
import type { WriteIntent } from './write-intent.ts';

const MiB = 2 ** 20;
/** These regions lie around the end of the bitmap's first page. */
const firstRegion = 8 * 4096 - 6;
const regions = 12;
const bitmapBytes = 3 * 4096;

async function open(clock: VirtualClock, device: TestDisk): Promise<WriteIntent> {
  const { fault } = device;
  device.fault = () => null;
  const file = await clock.wait(device.attach().open('head', { create: true }));
  const bits = new Uint8Array(bitmapBytes);
  await clock.wait(syncFile(file).then(() => readFrom(file, bitmapOffset, bits)));
  const intent = plainIntent(file, bits);
  await clock.wait(intent.load());
  device.fault = fault;
  return intent;
}

/** Returns how often a crash has left a region narrowed down. */
async function live(seed: number): Promise<number> {
  const clock = new VirtualClock();
  const random = new SeededRandom(seed);
  const device = new TestDisk(clock);
  device.latencyMs = () => random.next() * 3;
  device.fault = ({ kind }) =>
    random.chance(kind === 'write' ? 0.04 : 0.01) && (kind === 'sync' || kind === 'write')
      ? new DiskError(random.pick(['failed', 'full']), 'injected')
      : null;
  /** By region: the pieces whose data may be on the device. */
  const written = new Map<number, number>();
  const active = new Set<number>();
  let narrowed = 0;
  for (let life = 0; life < 4; life += 1) {
    const intent = await open(clock, device);
    for (const [region, pieces] of written) {
      const found = intent.pieces(region, 1)[0] as number;
      expect(found & pieces, `seed ${seed}, life ${life}`).toBe(pieces);
      if (found !== 0xffff) narrowed += 1;
    }
    for (const region of active) expect(intent.active().has(region), `seed ${seed}`).toBe(true);
    const inFlight = new Map<number, number>();
    for (let step = 0; step < 40; step += 1) {
      const first = firstRegion + random.below(regions);
      if (random.chance(0.5)) {
        const offset = first * MiB + random.below(256) * 4096;
        const length = random.pick([4096, 100_000, 2 * MiB]);
        const last = Math.floor((offset + length - 1) / MiB);
        for (let at = first; at <= last; at += 1) inFlight.set(at, (inFlight.get(at) ?? 0) + 1);
        intent.set(offset, length, (error) => {
          for (let at = first; at <= last; at += 1) {
            inFlight.set(at, (inFlight.get(at) as number) - 1);
            if (error !== null) continue;
            written.set(at, (written.get(at) ?? 0) | piecesOf(at, offset, length));
            active.add(at);
          }
        });
      } else if ((inFlight.get(first) ?? 0) === 0) {
        active.delete(first);
        if (random.chance(0.7)) intent.markEqual(RegionSet.of([first]));
        else {
          written.delete(first);
          intent.clear(RegionSet.of([first]));
        }
      }
      await clock.run(random.next() * 4);
    }
    if (random.chance(0.3)) {
      await clock.run(50);
      void intent.save(intent.unsynced());
      await clock.run(random.next() * 10);
    }
    if (random.chance(0.5)) device.cutPower(random);
    else device.kill(random);
  }
  return narrowed;
}

/** On a file that completes everything at once. */
function counted(bytes: number) {
  const counts = { writtenBytes: 0, syncs: 0 };
  const file = {
    write(_offset, chunks, done) {
      for (const { length } of chunks) counts.writtenBytes += length;
      done(null);
    },
    sync(done) {
      counts.syncs += 1;
      done(null);
    },
  } as DiskFile;
  const deferred: (() => void)[] = [];
  const intent = plainIntent(file, new Uint8Array(bytes), (then) => deferred.push(then));
  return { counts, intent, endTurn: () => deferred.splice(0).forEach((then) => then()) };
}

describe('the write-intent records', () => {
  it('cover all data that was let through, after any crash', async () => {
    let narrowed = 0;
    const seeds = seedCount(30, 100);
    for (let seed = 0; seed < seeds; seed += 1) narrowed += await live(seed);
    expect(narrowed).toBeGreaterThan(Math.min(100, seeds));
  });

  it('cost a page for a region of the largest disk, and one sync for writes that come together', () => {
    const { counts, intent, endTurn } = counted(8 * MiB);
    const done = vi.fn<() => void>();
    for (const region of [7, 40_000_000, 60_000_000]) intent.set(region * MiB, 4096, done);
    endTurn();
    expect(done).toHaveBeenCalledTimes(3);
    expect(counts).toEqual({ writtenBytes: 3 * 4096, syncs: 1 });
  });

  it.each(['clear', 'markEqual'] as const)('need no sync for a region in use after %s', (how) => {
    const { counts, intent, endTurn } = counted(4096);
    const round = () => {
      intent.set(5 * MiB, 4096, () => {});
      endTurn();
      intent[how](RegionSet.of([5]));
      endTurn();
    };
    round();
    round();
    const before = counts.syncs;
    for (let time = 0; time < 100; time += 1) round();
    // One sync releases the rest of its extent, which is not in use.
    expect(counts.syncs).toBe(before + 1);
  });

  it('leave a bounded number of regions marked under load, and none once it has ended', async () => {
    const clock = new VirtualClock();
    const device = new TestDisk(clock);
    const all = new RegionSet();
    all.addRange(1, 70_000);
    const busy = new RegionSet();
    busy.addRange(1, 1000);
    const stored = () =>
      new RegionSet(device.bytesOf('head').slice(bitmapOffset, bitmapOffset + bitmapBytes)).size;
    const intent = await open(clock, device);
    // This region stays active, as if its message was lost.
    intent.set(0, 4096, () => {});
    for (let time = 0; time < 2; time += 1) {
      intent.set(MiB, all.size * MiB, () => {});
      await clock.run(10);
      intent.clear(time === 1 ? all.without(busy) : all);
      await clock.run(10);
    }
    expect(stored()).toBe(16_384);
    intent.clear(busy);
    await clock.run(10);
    expect(stored()).toBe(1);
  });

  it('vouch for every fifth message while all is held, and at once when the writes end', async () => {
    const { intent, endTurn } = counted(4096);
    const vouch = vi.fn<() => Promise<void>>(async () => {});
    intent.vouch = vouch;
    const clear = async (half: number) => {
      const quiet = new RegionSet();
      quiet.addRange(256 * half, 256 * (half + 1));
      intent.clear(quiet);
      await new Promise(setImmediate);
      endTurn();
    };
    for (let second = 0; second < 14; second += 1) {
      if (second === 4) vouch.mockClear();
      intent.set(0, 512 * MiB, () => {});
      await clear(second % 2);
    }
    expect(vouch).toHaveBeenCalledTimes(2);
    await clear(0);
    expect(vouch).toHaveBeenCalledTimes(3);
  });

  it('let writes through on a device that has no space for the piece log', async () => {
    const clock = new VirtualClock();
    const intent = await open(clock, new TestDisk(clock, bitmapOffset + bitmapBytes));
    const write = () => clock.wait(new Promise((resolve) => intent.set(0, 4096, resolve)));
    expect(await write()).toBeNull();
    intent.markEqual(RegionSet.of([0]));
    expect(await write()).toBeNull();
  });

  it('know a bit that was read, but perhaps never synced, not as durable', async () => {
    const clock = new VirtualClock();
    const device = new TestDisk(clock);
    const first = await clock.wait(device.attach().open('bitmap', { create: true }));
    device.latencyMs = ({ kind }) => (kind === 'sync' ? 1000 : 0.1);
    plainIntent(first, new Uint8Array(1)).set(3 * MiB, 1, () => {});
    await clock.run(10);
    device.kill('keep'); // written, not synced
    const again = await clock.wait(device.attach().open('bitmap', { create: true }));
    let passed = false;
    plainIntent(again, device.bytesOf('bitmap').slice(bitmapOffset)).set(3 * MiB, 1, () => {
      passed = true;
    });
    await clock.run(10);
    expect(passed).toBe(false);
    await clock.run(2000);
    expect(passed).toBe(true);
    device.cutPower('lose');
    expect(device.bytesOf('bitmap')[bitmapOffset]).toBe(8);
  });
});
