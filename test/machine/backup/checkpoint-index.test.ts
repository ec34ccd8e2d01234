import { expect, it } from 'vitest';
import { CheckpointIndex } from '../../../src/backup/worker/resume/checkpoint-index.ts';
import { SeededRandom } from '../../support/seeded-random.ts';

it('finds what a search of all checkpoints finds', () => {
  const random = new SeededRandom(1);
  for (let round = 0; round < 200; round++) {
    let last = 0;
    const all = Array.from({ length: random.below(12) }, () => {
      last += 1 + random.below(10);
      return { disk: random.pick(['a', 'b']), first: Math.max(0, last - random.below(30)), last };
    });
    const index = new CheckpointIndex(all);
    for (let start = 0; start < last + 8; start += 4) {
      const wanted = all.filter(
        (it) => it.disk === 'a' && it.first < start + 4 && it.last >= start,
      );
      expect(index.overlapping('a', start, start + 4)).toEqual(wanted);
    }
  }
});

it('looks at few of the checkpoints of a disk of 62 TiB', () => {
  let looks = 0;
  const all = Array.from({ length: 60_000 }, (_, number) => ({
    disk: 'a',
    first: 1024 * number,
    get last() {
      looks += 1;
      return 1024 * number + 1023;
    },
  }));
  expect(new CheckpointIndex(all).overlapping('a', 1024 * 777, 1024 * 778)).toHaveLength(1);
  expect(looks).toBeLessThan(20);
});
