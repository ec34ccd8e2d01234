// How far the failover of one VM has come, for people who ask why it does not run.

import type { FailoverProgress } from '../api.ts';
import { haLimits } from '../limits.ts';
import { failureText } from './candidate.ts';
import type { Entry } from './entry.ts';

export function progressOf(entry: Entry, nowMs: number): FailoverProgress {
  const { stage, candidate, placement } = entry;
  const wait = stage.name === 'waiting' ? stage.wait : null;
  const endsAtMs =
    wait?.reason === 'dependency'
      ? (placement.blockedSinceMs ?? nowMs) + haLimits.dependencyMs
      : wait?.notBeforeMs;
  return {
    from: candidate.from,
    failure: failureText(candidate),
    downForMs: nowMs - candidate.failedAtMs,
    wait: wait === null ? null : { reason: wait.reason, text: wait.text },
    waitEndsInMs: endsAtMs === undefined ? null : Math.max(0, endsAtMs - nowMs),
    target: entry.target,
    failedAttempts: entry.attempts,
  };
}
