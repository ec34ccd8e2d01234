// Runs a short step while the guest's file systems are frozen, if it has a guest agent.

import type { ConsistencyReport } from '../../model/capture/view.ts';
import type { Guest } from '../../ports/guests.ts';

/** Windows thaws its volumes by itself after this time. */
const maxFrozenMs = 10_000;

/** Runs `work` whether or not the guest could be frozen, and thaws it however that ends. The caller keeps migrations
 * away meanwhile. */
export async function whileFrozen<Value>(
  { freezer }: Pick<Guest, 'freezer'>,
  work: () => Promise<Value>,
): Promise<ConsistencyReport & { readonly value: Value }> {
  if (freezer === undefined) return crashConsistent(await work(), 'the guest has no guest agent');
  const problem = await freezer.freeze(maxFrozenMs);
  const value = await work().catch(async (error: unknown) => {
    await freezer.thaw();
    throw error;
  });
  const hasHeld = await freezer.thaw();
  if (problem !== null) return crashConsistent(value, problem);
  if (!hasHeld) return crashConsistent(value, 'the guest was thawed too early');
  return { value, consistency: 'filesystem', consistencyNote: null };
}

function crashConsistent<Value>(value: Value, consistencyNote: string) {
  return { value, consistency: 'crash', consistencyNote } as const;
}
