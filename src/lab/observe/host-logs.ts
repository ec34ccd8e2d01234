// Follows the JSON logs of a lab's hosts, which survive their crashes. Every event is also logged, so the trace of a
// run and the times of its failovers come from here. Only the structured fields are interpreted, never the message.

import type { EventType } from '../../model/events.ts';
import { tracedEvents } from '../../scenario/logged-events.ts';
import { Tail } from './tail.ts';

export interface Entry {
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly host: string;
  readonly level: string;
  readonly module: string;
  readonly message: string;
  /** The event's type, if the line is about an event. */
  readonly event: EventType | null;
  /** The point of HA that was reached, if the line is about one. */
  readonly point: string | null;
  readonly vm: string | null;
}

export class HostLogs {
  readonly #tails: readonly { readonly host: string; readonly tail: Tail }[];

  constructor(logs: readonly { readonly name: string; readonly log: string }[]) {
    this.#tails = logs.map(({ name, log }) => ({ host: name, tail: new Tail(log) }));
  }

  /** New entries since the last call, sorted by time. */
  readNew(): Entry[] {
    const entries = this.#tails.flatMap(({ host, tail }) =>
      tail.lines().flatMap((line) => entryOf(host, line) ?? []),
    );
    return entries.sort((a, b) => a.at - b.at);
  }
}

/** A line that is not JSON, such as a crash of Node, is taken as an error. */
function fieldsOf(line: string): Record<string, unknown> {
  try {
    return JSON.parse(line) as Record<string, unknown>;
  } catch {
    return { time: new Date().toISOString(), level: 'error', room: 'node', message: line };
  }
}

/** Null for an empty line. */
function entryOf(host: string, line: string): Entry | null {
  if (line === '') return null;
  const fields = fieldsOf(line);
  const text = (key: string): string => (typeof fields[key] === 'string' ? fields[key] : '');
  const event = text('event');
  const room = text('room');
  return {
    at: Date.parse(text('time')),
    host,
    level: text('level'),
    module: (room.startsWith(`${host}/`) ? room.slice(host.length + 1) : room) || 'daemon',
    message: text('message'),
    event: event === '' ? null : (event as EventType),
    point: text('point') || null,
    vm: text('vm') || null,
  };
}

/** Whether the entry belongs in the trace of a run. */
export function isTraced({ module, event, level }: Entry): boolean {
  if (level === 'debug') return false;
  return module !== 'events' || tracedEvents.has(event);
}
