// The CPU time of each operation on a thin disk of 16 TiB, beside that on 1 GiB with the same data.
//
//   make bench-sparse ARGS="[PART...] [--repetitions 3] [--check]"

import { parseArgs } from 'node:util';
import { allParts, type Meter, ThinDisks, thinSizes } from '../test/e2e/support/thin-disks.ts';
import { childrenOf, familyCpuUs } from './harness/processes.ts';
import { heading, row } from './harness/report.ts';
import { median } from './harness/statistics.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    repetitions: { type: 'string', default: '3' },
    check: { type: 'boolean', default: false },
  },
});
const parts = allParts.filter((part) => positionals.length === 0 || positionals.includes(part));
if (parts.length < positionals.length) throw new Error(`The parts are ${allParts.join(', ')}.`);

/** The command counts only where it does the work. Elsewhere its start would hide the difference. */
function cpuMs(operation: string): number {
  const pids = /^(im|ex)port/.test(operation) ? [process.pid] : childrenOf(process);
  return pids.reduce((sum, pid) => sum + familyCpuUs({ pid }), 0) / 1000;
}

const results = new Map<string, { small: number[]; large: number[] }>();
for (let repetition = 0; repetition < Number(values.repetitions); repetition += 1) {
  for (const size of ['small', 'large'] as const) {
    const measure: Meter = async (operation, work) => {
      const before = cpuMs(operation);
      await work();
      const spentMs = Math.round(cpuMs(operation) - before);
      const result = results.get(operation) ?? { small: [], large: [] };
      results.set(operation, result);
      result[size].push(spentMs);
      console.error(`${operation}, ${size}: ${spentMs} ms`);
    };
    await new ThinDisks(thinSizes[size], measure, values.check).run(parts);
  }
}
heading('operation', 'CPU ms, 1 GiB', 'CPU ms, 16 TiB', 'ratio (goal: 3)');
for (const [operation, result] of results) {
  const [small, large] = [median(result.small), median(result.large)];
  row(operation, String(small), String(large), (large / small).toFixed(1));
}
