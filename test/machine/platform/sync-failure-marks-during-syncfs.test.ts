// A daemon was killed while it waited for a sync. The next one asks whether all was written, which takes as long as to write
// everything; its own syncs (of the journal) take long meanwhile, too. It is killed as well, before it knows.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { SyncFailureMarks } from '../../../src/platform/disk/sync-failure-marks.ts';
import { patiently } from '../patience.ts';

const answers = vi.hoisted(() => [] as ((error: null, result: number) => void)[]);
vi.mock('koffi', () => ({
  default: {
    load: () => ({
      func: () => ({ async: (_fd: number, done: (typeof answers)[number]) => answers.push(done) }),
    }),
  },
}));

it('does not forget that an earlier daemon was killed in a sync', async () => {
  const store = mkdtempSync(join(tmpdir(), 'notes-'));
  onTestFinished(() => {
    for (const note of ['.syncing', '.asked', '.losses'])
      new SyncFailureMarks(store, store).delete(note);
    rmSync(store, { recursive: true });
  });
  new SyncFailureMarks(store, store).add('.syncing'); // of the first daemon
  const second = new SyncFailureMarks(store, store);
  void second.losses();
  await vi.waitFor(() => expect(answers).toHaveLength(1), patiently); // it is being asked for
  const ended = second.syncBegan(); // its journal
  await new Promise((resolve) => setTimeout(resolve, 1200));
  ended(false);
  // The second one is killed: the system tells the answer to nobody. The third one has to count a loss.
  const losses = new SyncFailureMarks(store, store).losses();
  await vi.waitFor(() => expect(answers).toHaveLength(2), patiently);
  answers[1]?.(null, 0);
  expect(await losses).toBe(1);
});
