// When each host was observing. The absence of an event proves something only between two events of one run, if all
// those in between are still there, and from a run's last event until its daemon was last known to be alive.

import type { HistoryEvent } from '../../../../model/monitoring/history.ts';
import { sum } from '../../../../model/primitives/totals.ts';
import type { Stretch } from '../messages.ts';

export interface Span {
  from: number;
  to: number;
}

/** Two reports of the end of one daemon are at most this far apart: the last load samples may not have reached the drive. */
const sameEndMs = 90_000;
/** Hosts stamp one heartbeat with slightly different times. */
const jitterMs = 10;
/** A host may record an event after its last heartbeat. */
const lastWordsMs = 1000;

/** Joins the stretches of a run that touch or overlap. */
export function joinStretches(stretches: readonly Stretch[]): Stretch[] {
  const joined: Stretch[] = [];
  const latest = new Map<string, Stretch>();
  for (const next of stretches.toSorted((a, b) => a.first - b.first)) {
    const key = `${next.host} ${next.run}`;
    const before = latest.get(key);
    if (before !== undefined && next.first <= before.last + 1) {
      // The time may have stepped between two events, so only sequence numbers say which is the earlier.
      if (next.first === before.first) before.from = Math.min(before.from, next.from);
      if (next.last === before.last) before.to = Math.max(before.to, next.to);
      else if (next.last > before.last) Object.assign(before, { last: next.last, to: next.to });
    } else {
      const copy = { ...next };
      latest.set(key, copy);
      joined.push(copy);
    }
  }
  return joined.sort((a, b) => a.from - b.from);
}

export function overlapMs(spans: readonly Span[], { from, to }: Span): number {
  return sum(spans.map((it) => Math.max(0, Math.min(to, it.to) - Math.max(from, it.from))));
}

export class Coverage {
  /** When any host was observing. */
  readonly ofAny: readonly Span[];
  /** `ofAny`, and the times in between of which no events were trimmed. */
  readonly withBlackouts: readonly Span[];
  /** Before this time, the events of some host have been trimmed. */
  readonly trimmedUntil: number = 0;
  readonly #ofHost = new Map<string, Span[]>();

  /** `sightings` are the events that say when a host was last seen. */
  constructor(stretches: readonly Stretch[], sightings: readonly HistoryEvent[]) {
    const all = joinStretches(stretches);
    for (const host of new Set(all.map((it) => it.host))) {
      const own = all.filter((it) => it.host === host);
      const seen = sightings
        .filter(({ details }) => details?.['host'] === host)
        .map(({ details }) => Number(details?.['lastSeenAt']))
        .sort((a, b) => a - b);
      const spans = own.map((it, index) => ({
        from: it.from,
        to: endOf(it, own[index + 1], seen),
      }));
      this.#ofHost.set(host, union(spans));
      if (own[0] && own[0].first > 1) this.trimmedUntil = Math.max(this.trimmedUntil, own[0].from);
    }
    this.ofAny = union([...this.#ofHost.values()].flat());
    const [from = 0, to = 0] = [this.ofAny[0]?.from, this.ofAny.at(-1)?.to];
    this.withBlackouts = union([...this.ofAny, { from: Math.max(from, this.trimmedUntil), to }]);
  }

  /** Oldest first. */
  of(host: string | null): readonly Span[] {
    return this.#ofHost.get(host ?? '') ?? [];
  }
}

/** Only the first end that was reported counts. A later one is that of a run whose events are missing. */
function endOf({ run, to }: Stretch, next: Stretch | undefined, seen: readonly number[]): number {
  if (next?.run === run) return to;
  const ends = seen.filter(
    (at) => at > to - lastWordsMs && at < (next?.from ?? Number.POSITIVE_INFINITY),
  );
  const end = ends.findLast((at) => at < (ends[0] ?? 0) + sameEndMs) ?? 0;
  return Math.max(to, end + jitterMs);
}

function union(spans: readonly Span[]): Span[] {
  const merged: Span[] = [];
  for (const { from, to } of spans.toSorted((a, b) => a.from - b.from)) {
    const last = merged.at(-1);
    if (last !== undefined && from <= last.to) last.to = Math.max(last.to, to);
    else merged.push({ from, to });
  }
  return merged;
}
