// Waits for several pieces of work, of which none may be cut short by the failure of another.

/** Like `Promise.all`, but rejects only when all have ended. */
export async function allEnded(work: readonly unknown[]): Promise<void> {
  for (const one of await Promise.allSettled(work)) if (one.status === 'rejected') throw one.reason;
}
