import { expect, it } from 'vitest';
import { usefulMoves } from './balance.ts';

/** Makes moves until none pays. `demands`: by worker, what each disk would use alone. A full worker slows all of its. */
function settle(demands: number[][]): { moves: number; counts: number[] } {
  const disks = demands.flatMap((all, worker) =>
    all.map((demand) => ({ worker, demand, load: 0 })),
  );
  for (let moves = 0; moves <= disks.length; moves += 1) {
    const own = demands.map((_, index) => disks.filter(({ worker }) => worker === index));
    const sums = own.map((all) => all.reduce((sum, { demand }) => sum + demand, 0));
    for (const disk of disks) disk.load = disk.demand / Math.max(1, sums[disk.worker] ?? 0);
    const {
      to,
      disks: [best],
    } = usefulMoves(
      sums.map((sum) => Math.min(1, sum)),
      disks,
    );
    if (best === undefined) return { moves, counts: own.map(({ length }) => length) };
    best.worker = to;
  }
  throw new Error(`the moves do not end: ${JSON.stringify(demands)}`);
}

it.each([
  ['four busy disks on one worker', [[1, 1, 1, 1], [], [], []], 3, [1, 1, 1, 1]],
  ['one busy disk beside idle ones', [[1, 0, 0.01], []], 0, [3, 0]],
  ['more busy disks than workers', [[1, 1, 1], []], 1, [2, 1]],
  ['a light load', [[0.25, 0.25], []], 0, [2, 0]],
  ['many small disks', [Array(16).fill(0.0625), []], 6, [10, 6]],
])('spreads %s', (_name, demands, moves, counts) => {
  expect(settle(demands)).toEqual({ moves, counts });
});

it('needs no more moves than there are disks, under any steady load', () => {
  const levels = [0.05, 0.2, 0.45, 0.7, 1];
  for (let code = 0; code < 5 ** 5; code += 1) {
    const demands = levels.map((_, at) => levels[Math.floor(code / 5 ** at) % 5] ?? 0);
    expect(settle([demands.slice(1), demands.slice(0, 1), []]).moves).toBeLessThanOrEqual(5);
  }
});
