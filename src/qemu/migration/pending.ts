// What is under way inside a guest, and has to be known wherever its memory goes. The launch record keeps it for a later
// daemon, and a migration or a suspend takes it along.

import type { LaunchChange, LaunchRecord } from '../run-files.ts';

const kept = [
  'hasPanicked',
  'isDumping',
  'watchdogExpired',
  'isWatchdogOff',
  'wasStalled',
  'mayBeFrozen',
  'thawProblem',
] as const;
type Kept = Pick<LaunchRecord, (typeof kept)[number]>;

/** Clocks differ between hosts, so it has the time that is left. */
export type Pending = Kept & { readonly agentBusyForMs?: number };

function keptOf(from: Pending): Kept {
  return Object.fromEntries(kept.filter((key) => from[key]).map((key) => [key, from[key]]));
}

export function pendingOf(record: LaunchRecord | null, nowMs: number): Pending {
  const untilMs = record?.agentBusyUntilMs;
  return {
    ...keptOf(record ?? {}),
    ...(untilMs !== undefined && { agentBusyForMs: Math.max(0, untilMs - nowMs) }),
  };
}

export function toLaunchChange(pending: Pending, nowMs: number): LaunchChange {
  const { agentBusyForMs } = pending;
  return {
    ...keptOf(pending),
    ...(agentBusyForMs !== undefined && { agentBusyUntilMs: nowMs + agentBusyForMs }),
  };
}
