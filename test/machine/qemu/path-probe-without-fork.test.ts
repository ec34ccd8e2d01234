// The kernel has no memory for another process.

import { expect, test, vi } from 'vitest';
import { PathProbes } from '../../../src/qemu/path-probes.ts';
import { clock } from '../../support/guests.ts';

vi.mock('../../../src/platform/linux/spawn.ts', () => ({
  spawnDetached: () => {
    throw new Error('spawn ENOMEM');
  },
}));

test('a path that can not be looked at is a problem of who asks, and not the end of the daemon', async () => {
  const looks = new PathProbes(clock);
  expect(await looks.probe('/')).toEqual({ problem: 'Error: spawn ENOMEM' });
});
