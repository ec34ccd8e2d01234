// The provider and `apply` go through random histories of one VM, on a simulated cluster. `FROM` is the first seed.

import { describe, it } from 'vitest';
import { seedCount } from '../../support/effort.ts';
import { History, servedWithBackups } from './history.ts';
import { SimulatedTofu } from './simulated-tofu.ts';
import { applyCommand, provider } from './tools.ts';

const first = Number(process.env['FROM'] ?? 1);
const rounds = 4;

describe.each(Array.from({ length: seedCount(1) }, (_, index) => first + index))(
  'seed %i',
  (seed) => {
    it('the provider changes what its plans show', async () => {
      const host = await servedWithBackups(seed);
      await new History(host, provider(new SimulatedTofu(host.socketPath)), seed).run(rounds);
    });

    it('`apply` changes what its plans show', async () => {
      const host = await servedWithBackups(seed);
      await new History(host, applyCommand(host), seed).run(rounds);
    });
  },
);
