// Which reason cancels a start at which stage.

import { expect, it } from 'vitest';
import type { HoldfastError } from '../model/errors.ts';
import { StartCancellation, type StartStage } from './start-cancellation.ts';

const stages: readonly StartStage[] = ['admit', 'lock', 'openDisks', 'launch', 'run'];

function token({ isWanted = true, isDaemonStopping = false } = {}): StartCancellation {
  return new StartCancellation({
    vmName: () => 'web',
    isWanted: () => isWanted,
    isDaemonStopping: () => isDaemonStopping,
  });
}

/** Returns the error code of each stage that is refused. */
function refusals(cancellation: StartCancellation): Partial<Record<StartStage, string>> {
  const codes: Partial<Record<StartStage, string>> = {};
  for (const stage of stages) {
    try {
      cancellation.assertMay(stage);
    } catch (error) {
      codes[stage] = (error as HoldfastError).code;
    }
  }
  return codes;
}

it('allows every stage without a reason', () => {
  expect(refusals(token())).toEqual({});
});

it('checks the requester before and after the lock is taken', () => {
  expect(refusals(token({ isWanted: false }))).toEqual({ lock: 'conflict', openDisks: 'conflict' });
});

it('launches no guest while the daemon stops, but keeps one that has come up', () => {
  expect(refusals(token({ isDaemonStopping: true }))).toEqual({
    admit: 'stopped',
    launch: 'stopped',
  });
});

it.each([
  ['lockLost', 'lock-held'],
  ['writesLost', 'guest-failed'],
] as const)('%s cancels before and after the launch', (reason, code) => {
  const cancellation = token();
  cancellation.cancel(reason);
  expect(refusals(cancellation)).toEqual({ launch: code, run: code });
});
