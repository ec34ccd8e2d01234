// Runs a short step while the guest's file systems are frozen, if it has a guest agent.

import type { ConsistencyReport } from '../../model/capture/capture.ts';
import type { StoredSettings } from '../../model/vm/settings/values.ts';
import type { Guest } from '../../ports/guests.ts';

/** Windows thaws its volumes by itself after this time. */
const maxFrozenMs = 10_000;
/** The agent waits 60 s for the freeze itself, and before that without a limit for the VSS writers to prepare. */
const windowsWaitMs = 180_000;

/** Runs `work` whether or not the guest could be frozen, and thaws it however that ends. The caller keeps migrations
 * away meanwhile. */
export async function whileFrozen<Value>(
  { agent }: Pick<Guest, 'agent'>,
  { freeze, os }: StoredSettings,
  work: () => Promise<Value>,
): Promise<ConsistencyReport & { readonly value: Value }> {
  if (freeze === false)
    return crashConsistent(await work(), 'the freeze is turned off for this VM');
  if (agent === undefined) return crashConsistent(await work(), 'the guest has no guest agent');
  const problem = await agent.freeze(maxFrozenMs, os === 'windows' ? windowsWaitMs : undefined);
  const value = await work().catch(async (error: unknown) => {
    await agent.thaw();
    throw error;
  });
  const thawProblem = await agent.thaw();
  if (problem !== null) return crashConsistent(value, problem);
  if (thawProblem !== null) return crashConsistent(value, thawProblem);
  return { value, consistency: 'filesystem', consistencyNote: null };
}

function crashConsistent<Value>(value: Value, consistencyNote: string) {
  return { value, consistency: 'crash', consistencyNote } as const;
}
