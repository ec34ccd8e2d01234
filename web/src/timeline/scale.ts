// Puts the parts of an outage or a migration on a linear time axis.

import type { TimelineEntryReply } from '../../../src/schema/monitoring/history.ts';

type Part = TimelineEntryReply['parts'][number];

export interface ScaledPart extends Part {
  /** Fractions of the axis. */
  readonly start: number;
  readonly length: number;
  readonly isGrowing: boolean;
}

export interface Scale {
  readonly totalMs: number;
  readonly parts: readonly ScaledPart[];
  readonly ticks: readonly { readonly at: number; readonly label: string }[];
}

const units = [
  { ms: 86_400_000, label: 'd', steps: [1, 2, 5, 10, 20, 50] },
  { ms: 3_600_000, label: 'h', steps: [1, 2, 6, 12] },
  { ms: 60_000, label: 'min', steps: [1, 2, 5, 10, 30] },
  { ms: 1000, label: 's', steps: [1, 2, 5, 10, 30] },
  { ms: 1, label: 'ms', steps: [1, 2, 5, 10, 20, 50, 100, 200, 500] },
];
const steps = units
  .toReversed()
  .flatMap((unit) => unit.steps.map((count) => ({ stepMs: count * unit.ms, count, unit })));
const maxSteps = 5;

/** `ageMs` is the time since the entry was fetched: an ongoing entry has grown by that much. The browser's clock is
 * never compared with a host's. */
export function scaleOf(entry: TimelineEntryReply, ageMs: number): Scale {
  const isOngoing = entry.outcome === 'ongoing';
  const knownMs = entry.durationMs ?? entry.parts.at(-1)?.offsetMs ?? 0;
  const totalMs = knownMs + (isOngoing ? Math.max(0, ageMs) : 0);
  const { stepMs, count, unit } = steps.reduceRight((best, it) =>
    it.stepMs * maxSteps >= totalMs ? it : best,
  );
  const stepCount = Math.max(1, Math.ceil(totalMs / stepMs));
  const axisMs = stepCount * stepMs;
  const parts = entry.parts.map((part, index) => {
    const isGrowing = isOngoing && index === entry.parts.length - 1;
    const durationMs = isGrowing ? totalMs - part.offsetMs : part.durationMs;
    const [start, length] = [part.offsetMs / axisMs, (durationMs ?? 0) / axisMs];
    return { ...part, durationMs, isGrowing, start, length };
  });
  const ticks = Array.from({ length: stepCount + 1 }, (_, index) => ({
    at: index / stepCount,
    label: index === 0 ? '0' : `${index * count} ${unit.label}`,
  }));
  return { totalMs, parts, ticks };
}
