import { expect, it } from 'vitest';
import { type TaskState, withoutSuperseded } from './task.ts';

const backup = (vmName: string, state: TaskState, endedAt: number) => ({
  kind: 'backup.create',
  title: `Back up VM ${vmName}`,
  vmName,
  state,
  endedAt,
});

it('forgets a failure only after a later success of the same work on the same VM', () => {
  const kept = [
    backup('db', 'succeeded', 2),
    backup('db', 'failed', 3),
    backup('web', 'failed', 1),
  ];
  expect(withoutSuperseded([backup('db', 'failed', 1), ...kept])).toEqual(kept);
});
