import { expect, it } from 'vitest';
import { h1, namespace } from '../../../test/support/records.ts';
import { haService, protectionKey } from '../../model/ha/protection.ts';
import { attemptsKey } from '../../model/ha/restart.ts';
import { timings } from '../../model/limits.ts';
import { IdleVms } from './idle-vms.ts';

it.each([
  ['is in the error state', 3, null, true],
  ['is being started by a user', 3, h1, false],
  ['has run since its error', 4, null, false],
])('decides at once whether to repair a protected VM that %s', (_what, epoch, holder, isIdle) => {
  const state = {
    [protectionKey]: { protected: true, epoch, priority: 'medium', memoryBytes: 1, cpus: 1 },
    [attemptsKey]: { failed: 0, endedSoon: 1, error: { epoch: 3, text: 'its guest failed' } },
  };
  const record = { ...namespace(1), lock: { holder, epoch }, metadata: { [haService]: state } };
  const idle = new IdleVms({
    clock: { now: () => 0 },
    timings,
    absence: { isHostGone: () => false },
  });
  idle.update(record.vm, record);
  expect(idle.isIdle(record)).toBe(isIdle);
});
