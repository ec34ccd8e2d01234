// Guards against tests that pass without having reached the fault that they inject.

import { expect, type MockInstance, onTestFinished } from 'vitest';

/** Wraps a fault hook, which returns an error or null. The test fails at its end unless the hook returned an error. */
export function mustFire<Hook extends (...args: never[]) => Error | null>(hook: Hook): Hook {
  let hasFired = false;
  onTestFinished(() => expect(hasFired, 'the injected fault was reached').toBe(true));
  return ((...args) => {
    const error = hook(...args);
    hasFired ||= error !== null;
    return error;
  }) as Hook;
}

/** The test fails at its end unless the spy was called. */
export function mustBeCalled<Spy extends MockInstance>(spy: Spy): Spy {
  // Restoring the spy gives it a new record of calls.
  const { calls } = spy.mock;
  onTestFinished(() => expect(calls, 'the mocked call was reached').not.toEqual([]));
  return spy;
}
