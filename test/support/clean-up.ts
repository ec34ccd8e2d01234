// Actions that run when the current test has ended.

const cleanups: (() => unknown)[] = [];

/** Runs after the test, last registered first. */
export function cleanUp(action: () => unknown): void {
  cleanups.push(action);
}

export async function runCleanUps(): Promise<void> {
  // One that fails leaves nothing of the others to the next test.
  const errors: unknown[] = [];
  while (cleanups.length > 0) {
    try {
      await cleanups.pop()?.();
    } catch (error) {
      errors.push(error);
    }
  }
  if (errors.length > 0) throw new AggregateError(errors, 'cleaning up has failed');
}
