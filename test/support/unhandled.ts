// Collects unhandled promise rejections, which would terminate a daemon.

/** Does the work, and returns the errors that nobody has handled a moment after it. */
export async function unhandledIn(work: () => Promise<unknown>): Promise<unknown[]> {
  const seen: unknown[] = [];
  const note = (error: unknown) => void seen.push(error);
  process.on('unhandledRejection', note);
  try {
    await work();
    await new Promise((resolve) => setImmediate(resolve));
  } finally {
    process.off('unhandledRejection', note);
  }
  return seen;
}
