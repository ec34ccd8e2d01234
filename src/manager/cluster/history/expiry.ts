// Decides which segments of the history have expired, by their age or for lack of room. This host's own events have room
// before its copies.

import type { HostId } from '../../../model/ids.ts';
import { type AuditClass, auditClasses } from '../../../model/monitoring/audit-retention.ts';
import type { Environment } from '../../../peer/environment.ts';
import { agesOf } from './ages.ts';
import type { HistoryLimits } from './limits.ts';
import type { Segment } from './segment.ts';

interface Bounds extends Pick<Environment, 'self' | 'clock'> {
  readonly limits: HistoryLimits;
}

function ranked(segments: readonly Segment[], self: HostId, ageOf: (it: Segment) => number) {
  const isCopy = (segment: Segment) => Number(segment.host !== self);
  return segments.toSorted(
    (a, b) =>
      isCopy(a) - isCopy(b) ||
      ageOf(a) - ageOf(b) ||
      b.lastAt - a.lastAt ||
      b.lastSequence - a.lastSequence,
  );
}

/** Of ordinary segments. */
export function expiredOf(
  segments: readonly Segment[],
  { self, clock, limits }: Bounds,
): Segment[] {
  const ages = agesOf(segments, clock, limits.maxGapMs);
  const ageOf = (segment: Segment) => ages.get(segment) ?? 0;
  const bytesOfHost = new Map<HostId, number>();
  let total = 0;
  return ranked(segments, self, ageOf).filter((segment) => {
    const bytes = Math.max(segment.bytes, limits.minFileBytes);
    const ofHost = (bytesOfHost.get(segment.host) ?? 0) + bytes;
    bytesOfHost.set(segment.host, ofHost);
    const fits = ofHost <= limits.maxBytesOfHost && total + bytes <= limits.maxBytes;
    if (!fits || ageOf(segment) > limits.retentionMs) return true;
    total += bytes;
    return false;
  });
}

/** Of the segments of one class of audit records: those for which it has no room. */
export function surplusOf(
  segments: readonly Segment[],
  kind: AuditClass,
  { self, limits }: Bounds,
): Segment[] {
  let total = 0;
  return ranked(segments, self, ({ uptimeMs }) => -uptimeMs).filter(({ bytes }) => {
    total += Math.max(bytes, limits.minFileBytes);
    return total > auditClasses[kind].maxBytes;
  });
}
