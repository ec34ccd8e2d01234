// Timing profiles: the cluster setting that trades tolerance of stalls for a quicker failover. Each host applies it when
// it learns of it, and no safety rule needs two hosts to agree. See "Timing profiles" in docs/internals/protocols/lease.md.

import { type Timings, timingsProblem } from '../limits.ts';
import type { ClusterSettings } from './settings.ts';

/** `default`: the timings in each host's configuration. */
export const timingProfiles = ['default', 'fast'] as const;

export type TimingProfile = (typeof timingProfiles)[number];

/** The timings that a profile sets. */
export type FailoverTimings = Pick<
  Timings,
  'heartbeatIntervalMs' | 'leaseDurationMs' | 'safetyMarginMs' | 'suspectAfterMs' | 'failAfterMs'
>;

export const fastTimings: FailoverTimings = {
  heartbeatIntervalMs: 200,
  leaseDurationMs: 1600,
  safetyMarginMs: 400,
  suspectAfterMs: 800,
  failAfterMs: 1100,
};

/** A profile of a newer release counts as `default`. */
export function timingProfileOf(settings: Pick<ClusterSettings, 'get'>): TimingProfile {
  return settings.get('timingProfile')?.name === 'fast' ? 'fast' : 'default';
}

/** A host keeps its configured timings if its lease is as short already, or if its other timings do not allow these. */
function fastTimingsOf(configured: Timings): FailoverTimings {
  const { leaseDurationMs, safetyMarginMs } = fastTimings;
  if (configured.leaseDurationMs <= leaseDurationMs) return configured;
  // The margin must cover the same drift of clocks as the configured one.
  const scaledMs = (leaseDurationMs * configured.safetyMarginMs) / configured.leaseDurationMs;
  const fast = { ...fastTimings, safetyMarginMs: Math.max(safetyMarginMs, Math.ceil(scaledMs)) };
  return timingsProblem({ ...configured, ...fast }) === null ? fast : configured;
}

export function timingsInForce(
  configured: Timings,
  settings: Pick<ClusterSettings, 'get'>,
): FailoverTimings {
  return timingProfileOf(settings) === 'fast' ? fastTimingsOf(configured) : configured;
}

/** Returns a function that gives the timings in force. It returns the same object until they change. */
export function followTimingProfile(
  configured: Timings,
  settings: Pick<ClusterSettings, 'get' | 'onChange'>,
  onChange: () => void,
): () => FailoverTimings {
  const fast = fastTimingsOf(configured);
  const wanted = () => (timingProfileOf(settings) === 'fast' ? fast : configured);
  let current = wanted();
  settings.onChange(() => {
    const before = current;
    current = wanted();
    if (current !== before) onChange();
  });
  return () => current;
}
