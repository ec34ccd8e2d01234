// Searches the archive of one host. Segments are read one at a time, so other work runs in between.

import type { HostId } from '../../../model/ids.ts';
import type { HistoryEvent } from '../../../model/monitoring/history.ts';
import type { Archive, ArchiveOptions } from './archive.ts';
import type { Found, RunPosition } from './messages.ts';
import type { Segment } from './segment.ts';
import { comparator, fitting, matches, merged, type Position, type Search } from './selection.ts';

export async function searchArchive(
  archive: Archive,
  { clock, limits }: Pick<ArchiveOptions, 'clock' | 'limits'>,
  search: Search,
): Promise<Found> {
  const { order, after, limit } = search;
  const compare = comparator(order);
  // Times as they run in the order of the search.
  const sign = order === 'asc' ? 1 : -1;
  const begin = ({ minAt, maxAt }: Segment) => Math.min(sign * minAt, sign * maxAt);
  const end = ({ minAt, maxAt }: Segment) => Math.max(sign * minAt, sign * maxAt);
  const all = archive.segments();
  const segments = all
    .filter((it) => it.mayMatch(search) && (after === null || end(it) >= sign * after.at))
    .sort((a, b) => begin(a) - begin(b));

  const deadlineMs = clock.now() + limits.searchMs;
  let { problem } = archive;
  let found: HistoryEvent[] = [];
  let stop: Position | null = null;
  for (const segment of segments) {
    const extra = found[limit];
    if (extra !== undefined && begin(segment) > sign * extra.at) break;
    const before = begin(segment) - 0.5; // between two milliseconds
    if (clock.now() > deadlineMs && (after === null || before > sign * after.at)) {
      stop = { at: sign * before, host: '-', run: '0', sequence: 0 };
      found = found.filter((event) => sign * event.at < before);
      break;
    }
    const events = await archive.read(segment, search.vms);
    if (events === null) problem ??= 'some of its history files cannot be read';
    const selected = (events ?? []).filter(
      (event) => matches(event, search) && (after === null || compare(event, after) > 0),
    );
    if (selected.length > 0) found = merged([...found, ...selected], order).slice(0, limit + 1);
  }

  const lastAt: Record<string, number> = Object.create(null);
  for (const { host, maxAt } of all) lastAt[host] = Math.max(lastAt[host] ?? 0, maxAt);
  const events = fitting(found.slice(0, limit), limits.replyChars);
  if (events.length < found.length) stop = events.at(-1) ?? null;
  return { events, end: stop, lastAt: Object.entries(lastAt), problem };
}

/** The next events of one run after a position, from one segment; none at the end of the run. Segments that cannot be
 * read are skipped. */
export async function eventsAfter(
  archive: Archive,
  host: HostId,
  { run, sequence }: RunPosition,
  since = 0,
): Promise<HistoryEvent[]> {
  const segments = archive
    .segments()
    .filter((it) => it.host === host && it.run === run)
    .filter((it) => it.lastSequence > sequence && it.maxAt >= since)
    .sort((a, b) => a.lastSequence - b.lastSequence);
  for (const segment of segments) {
    const events = (await archive.read(segment)) ?? [];
    const later = events.filter((event) => event.sequence > sequence && event.at >= since);
    if (later.length > 0) return later;
  }
  return [];
}
