// Finds the guests that ended while all hosts were off. No master has seen such a failure, so the next one dates it after
// its own start. The time in which no host was observing tells better.

import type { HistoryEvent, MigrationDetails } from '../../../../model/monitoring/history.ts';
import { type Failure, hasSeenFailure } from './failures.ts';
import type { Observed } from './parts.ts';

/** For so long after the first host has started, what a master takes for a sign of life may be a host's return. */
const startUpMs = 600_000;
/** Hosts date one moment at most this far apart. */
const slackMs = 1000;

const ofGuest = ['started', 'ready', 'paused', 'resumed', 'exited', 'shutDown', 'migrated'].map(
  (name) => `vm.${name}`,
);

export interface Blackout {
  /** The last sign of life of any host. */
  readonly from: number;
  /** When the first host was back. */
  readonly to: number;
  /** Where the guest ran; null if that is unknown. */
  readonly host: string | null;
}

/** Null if the guest is known to have outlived the last blackout, as when only the daemons were restarted. */
export function blackoutOf(
  { first }: Failure,
  events: readonly HistoryEvent[],
  observed: Observed,
): Blackout | null {
  const { failedAt, detectedAt } = first.details;
  const index = observed.ofAny.findLastIndex(({ from }) => from <= failedAt);
  const [from, to] = [observed.ofAny[index - 1]?.to, observed.ofAny[index]?.from];
  if (from === undefined || to === undefined) return null;
  if (hasSeenFailure(first) && failedAt - to > startUpMs) return null;
  const last = events.findLast(({ at, type }) => at <= first.detected.at && ofGuest.includes(type));
  if (last !== undefined && last.at >= to) return null;
  const moved = last?.type === 'vm.migrated' ? (last.details as MigrationDetails).to : undefined;
  const host = first.details.from ?? moved ?? last?.host ?? null;
  const hasEndedAgain = observed
    .of(host)
    .some((run) => run.to > to && run.to < detectedAt - slackMs);
  return hasEndedAgain ? null : { from, to, host };
}
