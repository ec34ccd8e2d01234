// The plan of a move from vSphere, which needs no cluster.

import { it } from 'vitest';
import { exampleExport } from '../../support/import/rvtools.ts';
import { examplesOf } from '../../support/manual-examples.ts';
import { withoutRehearsalWorkers } from '../cli/rehearsal-thread.ts';
import { runCaptured } from '../cli/run-cli.ts';

it('operating/rvtools.md', async () => {
  withoutRehearsalWorkers();
  const run = async (args: readonly string[]) => {
    const { status, out } = await runCaptured(args);
    return { status, printed: out };
  };
  await examplesOf('operating/rvtools.md', run, {
    paths: { 'examples/rvtools': exampleExport },
  }).rest();
});
