// Two clusters and their repositories go through random histories of restores, switchovers, losses and wrong clocks.
// truth.ts has what is checked after each step. `SEEDS=300 FROM=1` chooses the seeds.

import { it, onTestFailed } from 'vitest';
import { seedCount } from '../../../../support/effort.ts';
import { History } from './history.ts';

const from = Number(process.env['FROM'] ?? 1);

it.each(Array.from({ length: seedCount(1, 4) }, (_, index) => from + index))(
  'runs the VM once, with its newest data, through history %i',
  async (seed) => {
    const history = new History(seed);
    onTestFailed(() => console.log(history.log.join('\n')));
    await history.run();
  },
);
