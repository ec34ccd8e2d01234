// The events that match a filter, the newest first: pages of the history, and what the stream adds to them.

import { useEffect, useState } from 'preact/hooks';
import { maxPageEvents } from '../../../../src/model/monitoring/history.ts';
import { type CsvValue, eventHead, eventRow } from '../../../../src/report/csv-rows.ts';
import type {
  HistoryEventReply,
  HistoryPageReply,
} from '../../../../src/schema/monitoring/history.ts';
import { type ApiError, asApiError, call } from '../../api/client.ts';
import { onEvent } from '../../api/live.ts';
import { toast } from '../../components/toast.tsx';
import { given } from '../../given.ts';
import { type Feed, type FeedFilter, matches, withEvents, withFirstPage } from './feed-merge.ts';

/** A storm of events is drawn a few times a second. */
const batchMs = 250;
/** A search of a long history may return empty pages before it finds something. */
const maxEmptyPages = 20;

async function search(
  query: Partial<FeedFilter>,
  cursor: string | null,
): Promise<HistoryPageReply> {
  for (let empty = 0; ; empty++) {
    const page = await call('GET /v1/history', {
      query: { ...query, cursor: cursor ?? undefined },
    });
    if (page.events.length > 0 || page.next === null || empty === maxEmptyPages) return page;
    cursor = page.next;
  }
}

/** All events that match, not only those that are shown, the oldest first. */
export async function eventRows(filter: FeedFilter): Promise<CsvValue[][]> {
  const rows: CsvValue[][] = [eventHead];
  const gaps = new Set<string>();
  let cursor: string | undefined;
  do {
    const query = { ...given(filter), order: 'asc', limit: maxPageEvents, cursor } as const;
    const page = await call('GET /v1/history', { query });
    rows.push(...page.events.map(eventRow));
    for (const { text } of page.gaps) gaps.add(text);
    cursor = page.next ?? undefined;
  } while (cursor !== undefined);
  if (gaps.size > 0) toast('The file may lack events', 'warning', [...gaps].join(' '));
  return rows;
}

export function useEventFeed(filter: FeedFilter, isLive: boolean) {
  const query = given(filter);
  const key = JSON.stringify(query);
  const [state, setState] = useState<{ key?: string; feed?: Feed; error?: ApiError }>({});
  const update = (change: (feed: Feed | undefined) => Feed) =>
    setState((last) => ({ key, feed: change(last.key === key ? last.feed : undefined) }));

  useEffect(() => {
    let isCurrent = true;
    let isLoading = false;
    let arrived: HistoryEventReply[] = [];
    const load = async () => {
      if (isLoading) return;
      isLoading = true;
      try {
        const page = await search(query, null);
        if (isCurrent) update((feed) => withFirstPage(feed, page));
      } catch (thrown) {
        if (isCurrent)
          setState((last) => ({
            ...(last.key === key ? last : { key }),
            error: asApiError(thrown),
          }));
      }
      isLoading = false;
    };
    if (isLive || state.key !== key) void load();
    const unsubscribe = onEvent((event) => {
      if (!isLive) return;
      // When a host comes or goes, so do its events and the note about it.
      if (event === null || event.type === 'host.up' || event.type === 'host.failed') void load();
      if (event !== null && matches(event, filter)) arrived.push(event);
    });
    const timer = setInterval(() => {
      if (isLoading || arrived.length === 0) return;
      const batch = arrived;
      arrived = [];
      setState((last) =>
        last.key === key && last.feed ? { ...last, feed: withEvents(last.feed, batch) } : last,
      );
    }, batchMs);
    return () => {
      isCurrent = false;
      unsubscribe();
      clearInterval(timer);
    };
  }, [key, isLive]);

  const { feed, error } = state.key === key ? state : { feed: undefined, error: undefined };

  async function loadOlder(): Promise<void> {
    if (feed === undefined) return;
    const asked: { -readonly [Key in keyof FeedFilter]?: string } = { ...query };
    const oldest = feed.events.at(-1);
    if (feed.next === null && oldest !== undefined) asked.until = String(Math.floor(oldest.at) + 1);
    const page = await search(asked, feed.next);
    setState((last) => {
      if (last.key !== key || last.feed === undefined) return last;
      const merged = withEvents(
        { ...last.feed, limit: last.feed.limit + page.events.length },
        page.events,
      );
      return { key, feed: { ...merged, next: page.next, hasOlder: page.next !== null } };
    });
  }

  return { feed, error, loadOlder };
}
