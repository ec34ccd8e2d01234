// Searches the history of the whole cluster: every member searches its own events and its copies, and the answers are
// merged. So a host that is down, was removed or has lost its files needs no special case.

import type { HostId } from '../../model/ids.ts';
import type { HistoryGap, HistoryPage } from '../../model/operations/history.ts';
import type { Found } from './messages.ts';
import { gapAfter, type HistoryRpc } from './rpc.ts';
import { comparator, formatCursor, merged, type Search } from './selection.ts';

export async function searchCluster(
  rpc: HistoryRpc,
  hosts: readonly HostId[],
  search: Search,
): Promise<HistoryPage> {
  const answers = new Map<HostId, Found>();
  const gaps: HistoryGap[] = [];
  await Promise.all(
    hosts.map(async (host) => {
      try {
        const found = await rpc.ask(host, 'history.search', search);
        answers.set(host, found);
        if (found.problem === null) return;
        const text = `${host} may lack events: ${found.problem}.`;
        gaps.push({ host, reason: 'incomplete', copiesOn: [], copiedUntil: null, text });
      } catch (error) {
        gaps.push(gapAfter(host, error));
      }
    }),
  );
  const compare = comparator(search.order);
  const found = [...answers.values()];
  // A page must not pass the last event of a host that has more.
  const [end] = found
    .flatMap(({ events, hasMore }) => (hasMore ? events.slice(-1) : []))
    .sort(compare);
  const all = merged(
    found.flatMap(({ events }) => events),
    search.order,
  );
  const events = all
    .filter((it) => end === undefined || compare(it, end) <= 0)
    .slice(0, search.limit);
  const last = events.at(-1);
  const hasMore = end !== undefined || events.length < all.length;
  return {
    events,
    next: hasMore && last !== undefined ? formatCursor(last) : null,
    gaps: gaps
      .filter(({ host }) => search.hosts?.includes(host) ?? true)
      .sort((a, b) => (a.host < b.host ? -1 : 1))
      .map((gap) => withCopies(gap, answers)),
  };
}

function withCopies(gap: HistoryGap, answers: ReadonlyMap<HostId, Found>): HistoryGap {
  const copies = [...answers].flatMap(([holder, { lastAt }]) =>
    lastAt.filter(([of]) => of === gap.host && holder !== of).map(([, at]) => ({ holder, at })),
  );
  if (copies.length === 0) {
    const isExpected = gap.reason === 'olderRelease' || gap.reason === 'upgradePending';
    return isExpected ? gap : { ...gap, text: `${gap.text} No copy of its events was found.` };
  }
  const copiesOn = copies.map(({ holder }) => holder).sort();
  const how = gap.reason === 'incomplete' ? 'also read' : 'read';
  return {
    ...gap,
    copiesOn,
    copiedUntil: Math.max(...copies.map(({ at }) => at)),
    text: `${gap.text} Its events were ${how} from the ${copies.length === 1 ? 'copy' : 'copies'} on ${copiesOn.join(', ')}.`,
  };
}
