// Turns the moments at which parts begin into the parts of a timeline entry.

import type { TimelinePartName } from '../../../../model/monitoring/history.ts';
import type { TimelineEntryReply } from '../../../../schema/monitoring/history.ts';

/** What is known about a VM at the time of the query. */
export interface Present {
  readonly now: number;
  readonly isRunning: boolean;
  /** The id of its migration in progress. */
  readonly migration: string | null;
  /** Needed only if the VM has had a failover. */
  readonly observed?: Observed | undefined;
}

/** When any host, or one host, was observing. The spans are oldest first. */
export interface Observed {
  readonly ofAny: readonly Record<'from' | 'to', number>[];
  of(host: string | null): Observed['ofAny'];
}

export interface Mark {
  readonly name: TimelinePartName;
  readonly at: number;
  readonly note?: string;
}

/** Marks may come from hosts whose clocks differ, so none is taken to be earlier than the one before. `endAt` is null
 * if the end is not known. */
export function partsOf(
  marks: readonly Mark[],
  endAt: number | null,
): Pick<TimelineEntryReply, 'startedAt' | 'durationMs' | 'parts'> {
  const startedAt = marks[0]?.at ?? 0;
  const begins: { name: TimelinePartName; offsetMs: number; note: string | null }[] = [];
  for (const { name, at, note = null } of marks) {
    const last = begins.at(-1);
    if (last?.name === name) last.note = note ?? last.note;
    else begins.push({ name, offsetMs: Math.max(at - startedAt, last?.offsetMs ?? 0), note });
  }
  const lastOffsetMs = begins.at(-1)?.offsetMs ?? 0;
  const durationMs = endAt === null ? null : Math.max(endAt - startedAt, lastOffsetMs);
  const parts = begins.map(({ name, offsetMs, note }, index) => {
    const endMs = begins[index + 1]?.offsetMs ?? durationMs;
    return { name, offsetMs, durationMs: endMs === null ? null : endMs - offsetMs, note };
  });
  return { startedAt, durationMs, parts };
}
