// Where the kernel has no memory for another process, Node does not report that as other errors: it throws.

import { expect, test, vi } from 'vitest';
import { PathProbes } from '../../../src/qemu/path-probes.ts';
import { clock } from '../../support/guests.ts';

vi.mock('node:child_process', async (original) => ({
  ...(await original<typeof import('node:child_process')>()),
  execFile: () => {
    throw new Error('spawn ENOMEM');
  },
}));

test('a path that can not be looked at is a problem of who asks, and not the end of the daemon', async () => {
  const looks = new PathProbes(clock);
  expect(await looks.probe('/')).toEqual({ problem: 'Error: spawn ENOMEM' });
});
