// Prints the events of the history, each once, and says on standard error which hosts' events may be missing.

import type { ApiClient } from '../../api/client/client.ts';
import { historyPage } from '../../api/client/history.ts';
import { type EventFilter, eventKey, maxPageEvents } from '../../model/monitoring/history.ts';
import { eventRow } from '../../report/csv-rows.ts';
import type { EventReply } from '../../schema/cluster/cluster.ts';
import type { HistoryEventReply, HistoryGapReply } from '../../schema/monitoring/history.ts';
import { recordText } from '../shell/formats.ts';
import type { Session } from '../shell/session.ts';
import { inline } from '../shell/terminal.ts';
import { timeText } from './time-argument.ts';

const rememberedEvents = 50_000;
/** How far the clocks of the hosts may differ without an event being missed after a reconnect. */
const skewMs = 60_000;

function eventText({ io, json, format }: Session, event: EventReply): string {
  if (json) return recordText(format, event);
  const type = io.style('cyan', event.type.padEnd(20));
  return `${timeText(event.at)}  ${event.host.padEnd(10)}  ${type}  ${inline(event.text)}\n`;
}

export function gapText({ io }: Session, { text, copiedUntil }: HistoryGapReply): string {
  const last = copiedUntil === null ? '' : ` The last is from ${timeText(copiedUntil)}.`;
  return `${io.style('yellow', 'Warning:')} ${inline(text)}${last}\n`;
}

export class EventPrinter {
  readonly #session: Session;
  readonly #client: ApiClient;
  readonly #filter: EventFilter;
  readonly #printed = new Set<string>();
  /** By host: the reason that was last reported. */
  #reported = new Map<string, string>();
  /** Events before this time were not asked for. */
  #fromAt: number;
  #newestAt = 0;

  constructor(session: Session, client: ApiClient, filter: EventFilter) {
    this.#session = session;
    this.#client = client;
    this.#filter = filter;
    this.#fromAt = filter.since ?? 0;
  }

  /** Prints the newest events, the oldest of them first. */
  async printLast(count: number): Promise<void> {
    const events: HistoryEventReply[] = [];
    const gaps = new Map<string, HistoryGapReply>();
    let cursor: string | undefined;
    do {
      const limit = Math.min(count - events.length, maxPageEvents);
      const page = await historyPage(this.#client, {
        ...this.#filter,
        order: 'desc',
        limit,
        cursor,
      });
      events.push(...page.events);
      for (const gap of page.gaps) gaps.set(gap.host, gap);
      cursor = page.next ?? undefined;
    } while (cursor !== undefined && events.length < count);
    if (cursor !== undefined) this.#fromAt = (events.at(-1)?.at ?? 0) + 1;
    for (const event of events.reverse()) this.print(event);
    this.reportGaps([...gaps.values()]);
  }

  /** Prints all that has not been printed yet. */
  async printRest(): Promise<void> {
    const since = Math.max(this.#fromAt, Math.floor(this.#newestAt - skewMs));
    const query = { ...this.#filter, since, order: 'asc', limit: maxPageEvents } as const;
    const gaps = new Map<string, HistoryGapReply>();
    let cursor: string | undefined;
    do {
      const page = await historyPage(this.#client, { ...query, cursor });
      for (const event of page.events) this.print(event);
      for (const gap of page.gaps) gaps.set(gap.host, gap);
      cursor = page.next ?? undefined;
    } while (cursor !== undefined && !this.#session.io.closed.aborted);
    this.reportGaps([...gaps.values()]);
  }

  print(event: HistoryEventReply): void {
    const key = eventKey(event);
    if (this.#printed.has(key) || event.at < (this.#filter.since ?? 0)) return;
    this.#printed.add(key);
    if (this.#printed.size > rememberedEvents) {
      this.#printed.delete(this.#printed.values().next().value as string);
    }
    this.#newestAt = Math.max(this.#newestAt, event.at);
    const { io } = this.#session;
    if (io.csv) io.csv.write([eventRow(event)]);
    else io.out(eventText(this.#session, event));
  }

  /** Reports those that are new. */
  reportGaps(gaps: readonly HistoryGapReply[]): void {
    const { io, json, format } = this.#session;
    for (const gap of gaps) {
      if (this.#reported.get(gap.host) === gap.reason) continue;
      io.err(json ? recordText(format, { gap }) : gapText(this.#session, gap));
    }
    this.#reported = new Map(gaps.map(({ host, reason }) => [host, reason]));
  }
}
