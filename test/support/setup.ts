// Runs before each test file. A hook in an imported module would apply only to the first file of a shared worker.

import { syncBuiltinESMExports } from 'node:module';
import { afterAll, afterEach, vi } from 'vitest';
import { poisonFreeBuffers } from '../../src/ports/buffers.ts';
import { cleanUp, openWaits, removeFolders } from '../machine/qemu/support.ts';
import { runCleanUps } from './clean-up.ts';

poisonFreeBuffers();
afterEach(runCleanUps);
afterEach(cleanUp);
afterEach(({ task }) => {
  const waits = [...openWaits];
  openWaits.clear();
  if (task.result?.state !== 'fail') return;
  for (const [{ stack }, evidence] of waits) {
    const message = `still waiting ${JSON.stringify(evidence())}`;
    task.result.errors?.push({ name: 'Error', message, stack });
  }
});
afterAll(removeFolders);
// The next file in a shared worker gets the process as it was.
afterAll(() => {
  vi.useRealTimers().restoreAllMocks().unstubAllEnvs();
  syncBuiltinESMExports();
});
