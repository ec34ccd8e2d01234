// Virtual time: the event queue of the discrete-event simulation. Events run one at a time, ordered by time and then by
// when they were scheduled. All microtasks run between two events, as on a real event loop.

import type { Timer } from '../../ports/clock.ts';

/** Receives events. It is a process that may be frozen or dead by the time an event is due. */
export interface Receiver {
  /** `event`: what is due; absent: it cannot be cancelled. */
  receive(callback: () => void, event?: DueEvent): void;
}

export interface DueEvent {
  /** Null: it was cancelled. */
  readonly callback: (() => void) | null;
}

class Scheduled implements Timer, DueEvent {
  readonly atMs: number;
  readonly order: number;
  callback: (() => void) | null;
  readonly receiver: Receiver | null;

  constructor(atMs: number, order: number, callback: () => void, receiver: Receiver | null) {
    this.atMs = atMs;
    this.order = order;
    this.callback = callback;
    this.receiver = receiver;
  }

  cancel(): void {
    this.callback = null;
  }
}

/** Powers of two, so that their multiples are exact. */
const pageMs = 2;
const binsPerPage = 128;
const binsPerMs = binsPerPage / pageMs;

/**
 * The queue of events, as a calendar. Its pages are plain lists. The page that is open has been spread over bins, and
 * only the first of these is kept sorted. Most timers are cancelled before their page is opened. And hosts that were
 * switched on together send their heartbeats together: 64 of them send 8000 frames that are due within a third of a
 * millisecond. (One heap of everything took a seventh of all time with 10,000 VMs; one heap per page still 8% with 64
 * hosts.)
 */
class Calendar {
  /** A heap of all events that are due before the bin `#nextBin`. */
  readonly #open: Scheduled[] = [];
  /** The bins of the open page; those before `#nextBin` are empty. */
  readonly #bins: Scheduled[][] = Array.from({ length: binsPerPage }, () => []);
  #nextBin = binsPerPage;
  /** Number of the open page; -1 before the first is opened. */
  #openPage = -1;
  readonly #pages = new Map<number, Scheduled[]>();
  /** A heap of the numbers of the pages in `#pages`. */
  readonly #numbers: number[] = [];

  add(event: Scheduled): void {
    const number = Math.floor(event.atMs / pageMs);
    if (number > this.#openPage) {
      this.#addToPage(number, event);
      return;
    }
    const bin = binOf(event, this.#openPage);
    if (bin < this.#nextBin) push(this.#open, event, isBefore);
    else (this.#bins[bin] as Scheduled[]).push(event);
  }

  /** Returns the first event that is not cancelled, without removing it; undefined if there is none. */
  first(): Scheduled | undefined {
    for (;;) {
      const event = this.#open[0];
      if (event === undefined) {
        if (!this.#openNextBin() && !this.#openNextPage()) return undefined;
      } else if (event.callback === null) pop(this.#open, isBefore);
      else return event;
    }
  }

  takeFirst(): void {
    pop(this.#open, isBefore);
  }

  #addToPage(number: number, event: Scheduled): void {
    const page = this.#pages.get(number);
    if (page !== undefined) page.push(event);
    else {
      this.#pages.set(number, [event]);
      push(this.#numbers, number, isLess);
    }
  }

  /** Opens the next bin that is not empty; false if the open page has none. */
  #openNextBin(): boolean {
    while (this.#nextBin < binsPerPage) {
      const bin = this.#bins[this.#nextBin] as Scheduled[];
      this.#nextBin += 1;
      if (bin.length === 0) continue;
      for (const event of bin) if (event.callback !== null) push(this.#open, event, isBefore);
      bin.length = 0;
      return true;
    }
    return false;
  }

  #openNextPage(): boolean {
    const number = this.#numbers[0];
    if (number === undefined) return false;
    pop(this.#numbers, isLess);
    const page = this.#pages.get(number) ?? [];
    this.#pages.delete(number);
    this.#openPage = number;
    this.#nextBin = 0;
    for (const event of page) {
      if (event.callback !== null) (this.#bins[binOf(event, number)] as Scheduled[]).push(event);
    }
    return true;
  }
}

/** The bin of this page that the event belongs in; negative for an event that is due before the page. */
function binOf(event: Scheduled, page: number): number {
  return Math.floor((event.atMs - page * pageMs) * binsPerMs);
}

/** More events at one instant are timers that set each other for ever. */
const maxEventsPerInstant = 5_000_000;

export class VirtualTime {
  /** Number of events that have run. */
  events = 0;
  #nowMs = 0;
  #eventsBeforeNow = 0;
  #order = 0;
  readonly #calendar = new Calendar();
  readonly #settle: () => void;

  /** `settle` runs all promise reactions that are due before it returns. */
  constructor(settle: () => void) {
    this.#settle = settle;
  }

  /** Milliseconds of true time since the world began. */
  now(): number {
    return this.#nowMs;
  }

  after(delayMs: number, callback: () => void, receiver: Receiver | null = null): Timer {
    return this.at(this.#nowMs + (delayMs > 0 ? delayMs : 0), callback, receiver);
  }

  at(atMs: number, callback: () => void, receiver: Receiver | null = null): Timer {
    const scheduled = new Scheduled(atMs, this.#order++, callback, receiver);
    this.#calendar.add(scheduled);
    return scheduled;
  }

  /** Resolves after this much true time, but not while the receiver is frozen, and never if it has died. */
  pause(ms: number, receiver: Receiver): Promise<void> {
    return new Promise((resolve) => void this.after(ms, resolve, receiver));
  }

  /** Runs the next event if it is due by `untilMs`; false if there is none. */
  step(untilMs = Number.POSITIVE_INFINITY): boolean {
    const next = this.#calendar.first();
    if (next === undefined || next.atMs > untilMs) return false;
    this.#calendar.takeFirst();
    const { callback, receiver } = next;
    if (next.atMs > this.#nowMs) {
      this.#nowMs = next.atMs;
      this.#eventsBeforeNow = this.events;
    } else if (this.events - this.#eventsBeforeNow > maxEventsPerInstant)
      throw new Error(`an endless loop of events keeps the time at ${this.#nowMs} ms`);
    this.events += 1;
    if (receiver === null) callback?.();
    else if (callback !== null) receiver.receive(callback, next);
    this.#settle();
    return true;
  }

  /** Moves time on, and runs what is due. */
  advance(ms: number): void {
    this.advanceTo(this.#nowMs + ms);
  }

  advanceTo(atMs: number): void {
    this.#settle();
    while (this.step(atMs));
    if (atMs > this.#nowMs) this.#nowMs = atMs;
  }

  /** Runs until the condition holds, checking it every `everyMs`; false if `limitMs` passed first. */
  advanceUntil(condition: () => boolean, limitMs: number, everyMs = 10): boolean {
    const endMs = this.#nowMs + limitMs;
    while (!condition()) {
      if (this.#nowMs >= endMs) return false;
      this.advance(everyMs);
    }
    return true;
  }

  /** Runs events that are due by `untilMs` for as long as the condition holds. */
  runWhile(condition: () => boolean, untilMs: number): void {
    this.#settle();
    while (condition() && this.step(untilMs));
  }

  /** Runs until the promise has settled, and returns its value or throws its error. Throws if that takes more than
   * `limitMs`. */
  await<T>(promise: Promise<T>, limitMs = 60_000): T {
    let outcome = null as PromiseSettledResult<T> | null;
    void Promise.allSettled([promise]).then(([settled]) => (outcome = settled));
    this.runWhile(() => outcome === null, this.#nowMs + limitMs);
    if (outcome === null) throw new Error(`no answer after ${limitMs} ms of virtual time`);
    if (outcome.status === 'rejected') throw outcome.reason;
    return outcome.value;
  }
}

function isBefore(a: Scheduled, b: Scheduled): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order);
}

function isLess(a: number, b: number): boolean {
  return a < b;
}

function push<T>(heap: T[], item: T, isFirst: (a: T, b: T) => boolean): void {
  let index = heap.length;
  heap.push(item);
  while (index > 0) {
    const parent = (index - 1) >> 1;
    const above = heap[parent] as T;
    if (!isFirst(item, above)) break;
    heap[index] = above;
    index = parent;
  }
  heap[index] = item;
}

function pop<T>(heap: T[], isFirst: (a: T, b: T) => boolean): void {
  const last = heap.pop() as T;
  const size = heap.length;
  if (size === 0) return;
  let index = 0;
  for (;;) {
    let child = 2 * index + 1;
    if (child >= size) break;
    if (child + 1 < size && isFirst(heap[child + 1] as T, heap[child] as T)) child += 1;
    const below = heap[child] as T;
    if (!isFirst(below, last)) break;
    heap[index] = below;
    index = child;
  }
  heap[index] = last;
}
