import { expect, it } from 'vitest';
import { VirtualClock } from '../../../test/support/virtual-ports.ts';
import { componentId } from '../../model/ids.ts';
import { FailingReplicas } from './failing-replicas.ts';

const replica = componentId('disk.m1.s0');

it('counts from the first refusal to the last: what has gone well since is none', async () => {
  const clock = new VirtualClock();
  const refusals = new FailingReplicas(clock);
  refusals.note(replica, 'writeRejected');
  await clock.run(600_000);
  expect(refusals.hasFailedFor(replica, 500_000)).toBe(false);
  refusals.noteOpened(replica);
  refusals.note(replica, 'writeRejected');
  expect(refusals.hasFailedFor(replica, 500_000)).toBe(true);
});

it('goes on where a device that takes long to refuse also lets attempts pass', async () => {
  const clock = new VirtualClock();
  const refusals = new FailingReplicas(clock);
  for (let minute = 0; minute < 10; minute += 1) {
    refusals.note(replica, minute % 2 === 0 ? 'writeRejected' : 'late');
    await clock.run(60_000);
    refusals.noteOpened(replica);
  }
  expect(refusals.hasFailedFor(replica, 500_000)).toBe(true);
});

it('is over for a copy that could not be had as soon as it is given', async () => {
  const clock = new VirtualClock();
  const refusals = new FailingReplicas(clock);
  refusals.note(replica, 'late');
  await clock.run(600_000);
  refusals.noteOpened(replica);
  refusals.note(replica, 'late');
  expect(refusals.hasFailedFor(replica, 500_000)).toBe(false);
});
