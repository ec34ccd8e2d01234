import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../../test/support/seeded-random.ts';
import { RegionSet } from '../../block/region-set.ts';
import { ActivityLog } from './activity-log.ts';

const GiB = 1024;
const TiB = 1024 * GiB;

/** Random small writes, with one of the writer's messages each second. Returns the share of the last ten seconds' writes
 * that were to regions not held. */
function load(log: ActivityLog, regions: number, seconds: number, rate = 4000): number {
  const random = new SeededRandom(1);
  let misses = 0;
  for (let second = 0; second < seconds; second += 1) {
    const active = new RegionSet();
    for (let write = 0; write < rate; write += 1) {
      const region = random.below(regions);
      const isHeld = log.held.has(region);
      if (!isHeld && second >= seconds - 10) misses += 1;
      log.wrote(region, active.has(region), 4096);
      active.add(region);
    }
    log.age(active);
  }
  return misses / (10 * rate);
}

describe('the activity log', () => {
  it('holds a working set of 60 GiB, also across the end of a period', () => {
    expect(load(new ActivityLog(TiB), 60 * GiB, 65)).toBe(0);
  });

  it('holds 16 GiB at most of one that does not fit', () => {
    const log = new ActivityLog(TiB);
    load(log, 128 * GiB, 45);
    expect(log.held.size).toBeLessThanOrEqual(16 * GiB);
  });
});
