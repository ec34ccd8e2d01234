// The record of failovers does not wait forever for guests that never report, nor for VMs that are removed.

import { expect, it } from 'vitest';
import { hostId, vmId } from '../../model/ids.ts';
import type { Candidate } from './candidate.ts';
import { Recoveries } from './recoveries.ts';

const hourMs = 3_600_000;

it('awaits only guests that were started lately', () => {
  const recoveries = new Recoveries();
  const sizes: number[] = [];
  for (let hour = 0; hour < 50; hour += 1) {
    const atMs = hour * hourMs;
    for (let index = 0; index < 10; index += 1) {
      const candidate = { vm: vmId(`${hour}-${index}`), name: 'vm', from: null, failedAtMs: atMs };
      const note = { candidate: candidate as Candidate, atMs, host: hostId('h1'), text: '' };
      for (const type of ['detected', 'lockFree', 'placed', 'started', 'over'] as const)
        recoveries.note({ ...note, type });
    }
    sizes.push(recoveries.awaited(atMs).size);
  }
  expect(Math.max(...sizes)).toBeLessThanOrEqual(20);
});
