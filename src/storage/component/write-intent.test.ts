// The write-intent bitmap on a disk that loses its power at any moment: whatever `set` has let
// through is in the bitmap that is found afterwards, unless it was cleared since.

import { describe, expect, it, vi } from 'vitest';
import { SeededRandom } from '../../../test/support/seeded-random.ts';
import { TestDisk, VirtualClock } from '../../../test/support/virtual-ports.ts';
import { DiskError, type DiskFile } from '../../ports/disk.ts';
import { RegionSet } from '../block/region-set.ts';
import { createWriteIntent } from './write-intent.ts';

/** These regions lie around the end of the bitmap's first page. */
const firstRegion = 8 * 4096 - 20;
const regions = 40;
const bitmapBytes = 2 * 4096;

async function live(seed: number): Promise<void> {
  const clock = new VirtualClock();
  const random = new SeededRandom(seed);
  const device = new TestDisk(clock);
  device.latencyMs = () => random.next() * 3;
  device.fault = (operation) =>
    random.chance(0.05) && (operation.kind === 'sync' || operation.kind === 'write')
      ? new DiskError('failed', 'injected')
      : null;
  /** Regions whose data may be on the disk. */
  const covered = new Set<number>();
  const image = async (file: DiskFile) => {
    const bits = new Uint8Array(bitmapBytes);
    device.fault = () => null;
    await clock.wait(new Promise<void>((resolve) => file.read(0, bits, () => resolve())));
    return bits;
  };
  for (let life = 0; life < 4; life += 1) {
    const file = await clock.wait(device.attach().open('bitmap', { create: true }));
    const { fault } = device;
    const intent = createWriteIntent(file, 0, await image(file));
    device.fault = fault;
    for (const region of covered) {
      expect(intent.regions().has(region), `seed ${seed}, life ${life}`).toBe(true);
    }
    const inFlight = new Map<number, number>();
    for (let step = 0; step < 30; step += 1) {
      const first = firstRegion + random.below(regions);
      if (random.chance(0.7)) {
        const last = Math.min(firstRegion + regions - 1, first + random.below(3));
        for (let at = first; at <= last; at += 1) inFlight.set(at, (inFlight.get(at) ?? 0) + 1);
        intent.set(first, last, (error) => {
          for (let at = first; at <= last; at += 1) {
            inFlight.set(at, (inFlight.get(at) as number) - 1);
            if (error === null) covered.add(at);
          }
        });
      } else if ((inFlight.get(first) ?? 0) === 0) {
        covered.delete(first);
        intent.clear(RegionSet.of([first]));
      }
      await clock.run(random.next() * 4);
    }
    if (random.chance(0.5)) device.cutPower(random);
    else device.kill(random);
  }
}

describe('the write-intent bitmap', () => {
  it('covers all data that was let through, after any crash', async () => {
    for (let seed = 0; seed < 60; seed += 1) await live(seed);
  });

  it('costs a page for a region of the largest disk, and not megabytes', () => {
    let writtenBytes = 0;
    const file = {
      write(_offset, chunks, done) {
        for (const { length } of chunks) writtenBytes += length;
        done(null);
      },
      sync: (done) => done(null),
    } as DiskFile;
    const intent = createWriteIntent(file, 0, new Uint8Array(8 * 2 ** 20));
    const done = vi.fn<() => void>();
    for (const region of [7, 40_000_000, 60_000_000]) intent.set(region, region, done);
    expect(done).toHaveBeenCalledTimes(3);
    expect(writtenBytes).toBe(3 * 4096);
  });

  it('knows a bit that was read, but perhaps never synced, not as durable', async () => {
    const clock = new VirtualClock();
    const device = new TestDisk(clock);
    const first = await clock.wait(device.attach().open('bitmap', { create: true }));
    device.latencyMs = ({ kind }) => (kind === 'sync' ? 1000 : 0.1);
    createWriteIntent(first, 0, new Uint8Array(1)).set(3, 3, () => {});
    await clock.run(10);
    device.kill('keep'); // written, not synced
    const again = await clock.wait(device.attach().open('bitmap', { create: true }));
    let passed = false;
    createWriteIntent(again, 0, device.bytesOf('bitmap').slice()).set(3, 3, () => {
      passed = true;
    });
    await clock.run(10);
    expect(passed).toBe(false);
    await clock.run(2000);
    expect(passed).toBe(true);
    device.cutPower('lose');
    expect(device.bytesOf('bitmap')[0]).toBe(8);
  });
});
