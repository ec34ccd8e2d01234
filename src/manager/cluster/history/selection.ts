// Which events a search selects, and in which order. All hosts use the same total order, by time and then by key, so a
// position in it is a cursor that is valid on every host.

import { HoldfastError } from '../../../model/errors.ts';
import {
  type EventFilter,
  eventKey,
  type HistoryEvent,
  isOfProjects,
  isOfType,
  isOfUser,
} from '../../../model/monitoring/history.ts';
import { compareTexts } from '../../name-order.ts';

export interface Position {
  readonly at: number;
  readonly host: string;
  readonly run: string;
  readonly sequence: number;
}

export interface Search extends EventFilter {
  readonly order: 'asc' | 'desc';
  /** Only events that follow this position in that order. */
  readonly after: Position | null;
  readonly limit: number;
}

export function comparator(order: Search['order']): (a: Position, b: Position) => number {
  const sign = order === 'asc' ? 1 : -1;
  return (a, b) =>
    sign *
    (a.at - b.at ||
      compareTexts(a.host, b.host) ||
      compareTexts(a.run, b.run) ||
      a.sequence - b.sequence);
}

export function matches(event: HistoryEvent, filter: EventFilter): boolean {
  const { since, until, vms, hosts, users, types } = filter;
  return (
    (since === undefined || event.at >= since) &&
    (until === undefined || event.at < until) &&
    (vms?.some((vm) => vm === event.vm || vm === event.vmName) ?? true) &&
    (filter.projects === undefined || isOfProjects(event, filter.projects)) &&
    (hosts?.includes(event.host) ?? true) &&
    (users?.some((user) => isOfUser(event, user)) ?? true) &&
    (types?.some((type) => isOfType(event.type, type)) ?? !isOfType(event.type, 'mark'))
  );
}

/** Sorts the events, and drops duplicates. */
export function merged(events: readonly HistoryEvent[], order: Search['order']): HistoryEvent[] {
  const unique = new Map(events.map((event) => [eventKey(event), event]));
  return [...unique.values()].sort(comparator(order));
}

/** The first events that fit into a message of about this size; at least one. */
export function fitting(events: readonly HistoryEvent[], maxChars: number): HistoryEvent[] {
  let chars = 0;
  const end = events.findIndex((event, index) => {
    chars += JSON.stringify(event).length;
    return index > 0 && chars > maxChars;
  });
  return events.slice(0, end < 0 ? events.length : end);
}

export function formatCursor({ at, host, run, sequence }: Position): string {
  return `${at}_${sequence}_${run}_${host}`;
}

export function parseCursor(cursor: string): Position {
  const [, at, sequence, run, host] = /^([\d.]+)_(\d+)_([0-9a-f]+)_(.+)$/.exec(cursor) ?? [];
  if (run === undefined || host === undefined || Number.isNaN(Number(at))) {
    throw new HoldfastError('bad-request', `"${cursor}" is not a cursor`, {
      hint: 'Pass `next` of the previous page.',
    });
  }
  return { at: Number(at), host, run, sequence: Number(sequence) };
}
