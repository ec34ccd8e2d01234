// Merges pages of the history with live events, which overlap and arrive out of order.

import { eventKey, isOfType, isOfUser } from '../../../../src/model/monitoring/history.ts';
import type {
  HistoryEventReply,
  HistoryPageReply,
} from '../../../../src/schema/monitoring/history.ts';

/** As in `GET /v1/history`, with one value each. An empty value matches all. */
export type FeedFilter = Readonly<Record<'type' | 'host' | 'vm' | 'user' | 'until', string>>;

export interface Feed extends HistoryPageReply {
  /** The oldest events are dropped beyond this number, and `next` with them. */
  readonly limit: number;
  readonly hasOlder: boolean;
}

const liveLimit = 500;

export function matches(
  event: HistoryEventReply,
  { type, host, vm, user, until }: FeedFilter,
): boolean {
  return (
    (type === '' || isOfType(event.type, type)) &&
    (host === '' || event.host === host) &&
    (vm === '' || event.vm === vm || event.vmName === vm) &&
    (user === '' || isOfUser(event, user)) &&
    (until === '' || event.at < Number(until))
  );
}

export function withEvents(feed: Feed, more: readonly HistoryEventReply[]): Feed {
  const byKey = new Map([...feed.events, ...more].map((event) => [eventKey(event), event]));
  const events = [...byKey.values()].sort((a, b) => b.at - a.at || b.sequence - a.sequence);
  if (events.length <= feed.limit) return { ...feed, events };
  return { ...feed, events: events.slice(0, feed.limit), next: null, hasOlder: true };
}

/** What is shown stays only if the page joins up with it. Otherwise events would be missing in between, unnoticed. */
export function withFirstPage(feed: Feed | undefined, page: HistoryPageReply): Feed {
  const oldest = page.events.at(-1);
  const joins =
    oldest !== undefined && feed?.events.some((event) => eventKey(event) === eventKey(oldest));
  if (feed === undefined || !joins)
    return { ...page, limit: liveLimit, hasOlder: page.next !== null };
  return withEvents({ ...feed, gaps: page.gaps }, page.events);
}
