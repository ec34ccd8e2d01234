import { expect, test } from 'vitest';
import { backupCell, backupRows } from './vm-backups.ts';

const io = { style: (_, text) => text };

test('a failed backup keeps its own label during a live restore', () => {
  const vm = {
    backups: { lastGoodAt: null, failure: { plan: 'nightly', at: 0, error: 'no route' } },
    liveRestore: { state: 'stalled' },
  };
  expect(backupCell(io, vm)).toMatchObject({ text: 'never, restore stalled' });
  expect(backupRows(io, vm)).toEqual([
    ['Backup', ['never', expect.stringMatching(/^failing: nightly failed .*: no route$/)]],
  ]);
});
