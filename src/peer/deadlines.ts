// Request timeouts. There are many requests, and nearly all are answered long before their deadline, so they share
// timers. Requests with the same timeout expire in the order in which they began, so one timer, for the first of them,
// is enough.
//
// After a stall (SIGSTOP, a starved machine), a process's timers fire before it reads what arrived meanwhile. A host
// that answered in time must not time out for that reason, so a timer that is this late is postponed once.

import { LinkedList, type ListNode } from '../model/primitives/linked-list.ts';
import type { Clock, Timer } from '../ports/clock.ts';

/** An item with the time at which it is due, by the host's clock. */
export interface Due extends ListNode {
  dueMs: number;
}

export class Deadlines<Item extends Due> {
  readonly #clock: Clock;
  readonly #expire: (item: Item) => void;
  readonly #lists = new Map<number, List<Item>>();

  /** `expire` is called for each item whose time is up, after the item has left its list. */
  constructor(clock: Clock, expire: (item: Item) => void) {
    this.#clock = clock;
    this.#expire = expire;
  }

  add(item: Item, timeoutMs: number): void {
    let list = this.#lists.get(timeoutMs);
    if (list === undefined) {
      list = { timeoutMs, items: new LinkedList(), timer: null };
      this.#lists.set(timeoutMs, list);
    }
    item.dueMs = this.#clock.now() + timeoutMs;
    list.items.add(item);
    if (list.timer === null) this.#arm(list, timeoutMs);
  }

  /** Removes an item that was settled in time. */
  remove(item: Item, timeoutMs: number): void {
    this.#lists.get(timeoutMs)?.items.remove(item);
  }

  stop(): void {
    for (const list of this.#lists.values()) {
      list.timer?.cancel();
      list.items.removeAll();
    }
    this.#lists.clear();
  }

  /** The timer is not moved when the first item is settled: it is set again when it fires. */
  #arm(list: List<Item>, delayMs: number): void {
    const dueMs = this.#clock.now() + delayMs;
    list.timer = this.#clock.after(delayMs, () => {
      if (this.#clock.now() - dueMs < stalledMs) return this.#fire(list);
      list.timer = this.#clock.after(readWithinMs, () => this.#fire(list));
    });
  }

  #fire(list: List<Item>): void {
    const nowMs = this.#clock.now();
    for (let { first } = list.items; first !== null; first = list.items.first) {
      const leftMs = first.dueMs - nowMs;
      // Anything less is a rounding error in sums of times.
      if (leftMs > roundingMs) return this.#arm(list, leftMs);
      list.items.remove(first);
      this.#expire(first);
    }
    // Not earlier: an item that `expire` adds would set the timer for itself, ahead of items that are due earlier.
    list.timer = null;
    // Some callers compute their timeouts, so most values never occur again.
    if (this.#lists.get(list.timeoutMs) === list) this.#lists.delete(list.timeoutMs);
  }
}

interface List<Item extends Due> {
  readonly timeoutMs: number;
  readonly items: LinkedList<Item>;
  timer: Timer | null;
}

const roundingMs = 1e-6;

/** A timer is later than this only if the process did not run. */
const stalledMs = 20;
/** By then the process has read what arrived during the stall. */
const readWithinMs = 100;
