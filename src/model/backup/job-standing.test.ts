import { expect, it } from 'vitest';
import { nextBackupText, standingOf } from './job-standing.ts';

const lastRun = { dueAt: 0, endedAt: 1, backedUp: 2, failed: 0, unfinished: 0 };
const failed = { state: 'failed', nextAt: 5, error: 'The share is not mounted' };
const job = { state: 'running', nextAt: 9, lastRun, vms: [failed, failed] } as const;

it('calls a job failed whose open run only waits to retry', () => {
  expect(standingOf(job, String)).toEqual({
    state: 'failed',
    note: '2 of 2 failed, waiting to retry at 5',
  });
  expect(nextBackupText(job, failed, String)).toBe('5 (retry)');
});

it('promises no retry after the last one', () => {
  const given = { ...failed, nextAt: 9 };
  expect(standingOf({ ...job, state: 'failed', vms: [given] }, String).note).toBe('1 of 1 failed');
  expect(nextBackupText(job, given, String)).toBe('9');
});
