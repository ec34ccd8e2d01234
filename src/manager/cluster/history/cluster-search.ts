// Searches the history of the whole cluster: every member searches its own events and its copies, and the answers are
// merged. So a host that is down, was removed or has lost its files needs no special case.

import { HoldfastError } from '../../../model/errors.ts';
import type { HostId } from '../../../model/ids.ts';
import { isOfUser } from '../../../model/monitoring/history.ts';
import type { HistoryGapReply, HistoryPage } from '../../../schema/monitoring/history.ts';
import type { Found } from './messages.ts';
import { gapAfter, type HistoryNetwork } from './network.ts';
import { comparator, formatCursor, merged, type Search } from './selection.ts';

/** Rejects with `unknown-host` if the search names a host that is no member and has left no events. */
export async function searchCluster(
  network: HistoryNetwork,
  hosts: readonly HostId[],
  search: Search,
): Promise<HistoryPage> {
  const answers = new Map<HostId, Found>();
  const gaps: HistoryGapReply[] = [];
  await Promise.all(
    hosts.map(async (host) => {
      try {
        const found = await network.query(host, 'history.search', search);
        answers.set(host, found);
        if (found.problem === null) return;
        const text = `${host} may lack events: ${found.problem}.`;
        gaps.push({ host, reason: 'incomplete', copiesOn: [], copiedUntil: null, text });
      } catch {
        gaps.push(gapAfter(host));
      }
    }),
  );
  const compare = comparator(search.order);
  const found = [...answers.values()];
  const known = new Set([...hosts, ...found.flatMap(({ lastAt }) => lastAt.map(([host]) => host))]);
  const unknown = search.hosts?.find((host) => !known.has(host));
  if (unknown !== undefined) {
    throw new HoldfastError('unknown-host', `There is no host ${unknown}, and no event of one`);
  }
  // A page must not pass the position at which any host has stopped.
  const [end] = found.flatMap((it) => it.end ?? []).sort(compare);
  const all = merged(
    // A host of the last release does not know the filter by user.
    found.flatMap(({ events }) =>
      events.filter((it) => search.users?.some((user) => isOfUser(it, user)) ?? true),
    ),
    search.order,
  ).filter((it) => end === undefined || compare(it, end) <= 0);
  const events = all.slice(0, search.limit);
  const next = events.length < all.length ? events.at(-1) : end;
  return {
    events,
    next: next === undefined ? null : formatCursor(next),
    gaps: gaps
      .filter(({ host }) => search.hosts?.includes(host) ?? true)
      .sort((a, b) => (a.host < b.host ? -1 : 1))
      .map((gap) => withCopies(gap, answers)),
  };
}

function withCopies(gap: HistoryGapReply, answers: ReadonlyMap<HostId, Found>): HistoryGapReply {
  const copies = [...answers].flatMap(([holder, { lastAt }]) =>
    lastAt.filter(([of]) => of === gap.host && holder !== of).map(([, at]) => ({ holder, at })),
  );
  if (copies.length === 0) return { ...gap, text: `${gap.text} No copy of its events was found.` };
  const copiesOn = copies.map(({ holder }) => holder).sort();
  const how = gap.reason === 'incomplete' ? 'also read' : 'read';
  return {
    ...gap,
    copiesOn,
    copiedUntil: Math.max(...copies.map(({ at }) => at)),
    text: `${gap.text} Its events were ${how} from the ${copies.length === 1 ? 'copy' : 'copies'} on ${copiesOn.join(', ')}.`,
  };
}
