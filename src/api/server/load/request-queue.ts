// Decides when each request may begin, and which are shed. It is fair queueing: each caller has a lane for each route.
// Callers take turns, and so do the lanes of a caller, so a flood fills only its own lane.

import type { Clock, Timer } from '../../../ports/clock.ts';
import type { PassBudget } from '../../../ports/pass-budget.ts';

export const queueLimits = {
  maxPerLane: 1024,
  /** Less than the 5 s after which a client takes a silent host for dead. */
  maxWaitMs: 3000,
  /** Of one lane. What a request does after it has waited for another host takes no turn, so these limit that work. */
  readsInProgress: 16,
  changesInProgress: 64,
  /** After this time a request is taken to be waiting for something else than the processor, and no longer counts. */
  countedMs: 250,
  /** A read counts for longer while the budget is exhausted, because its own work may be the cause. */
  maxCountedMs: 5000,
} as const;

const refusalsPerTurn = 2;

export const requestClasses = ['power', 'ordinary', 'anonymous'] as const;
export type RequestClass = (typeof requestClasses)[number];

export interface QueuedRequest {
  readonly class: RequestClass;
  /** All clients that have not signed in are one caller. */
  readonly caller: string;
  readonly lane: string;
  /** `open`: a stream or a long poll, which never counts as in progress. `upgrade`: such a one that is not shed for its
   * wait either, because a browser cannot see the refusal. */
  readonly kind: 'read' | 'change' | 'open' | 'upgrade';
  /** Exactly one of the two is called, unless the client leaves first. */
  begin(): void;
  shed(): void;
}

interface Lane {
  readonly waiting: Set<Entry>;
  inProgress: number;
}

interface Entry {
  readonly request: QueuedRequest;
  readonly lanes: Lanes;
  readonly lane: Lane;
  timer: Timer | null;
  isCounted: boolean;
}

function limitOf(request: QueuedRequest): number {
  if (request.class === 'power') return Infinity;
  if (request.kind === 'read') return queueLimits.readsInProgress;
  return request.kind === 'change' ? queueLimits.changesInProgress : Infinity;
}

function moveToEnd<Value>(map: Map<string, Value>, key: string, value: Value): void {
  map.delete(key);
  map.set(key, value);
}

/** The lanes of one priority. */
class Lanes {
  hasAskedForTurn = false;
  /** Both maps are in the order of their turns. */
  readonly #byCaller = new Map<string, Map<string, Lane>>();

  of({ caller, lane }: QueuedRequest): Lane {
    const own = this.#byCaller.getOrInsertComputed(caller, () => new Map<string, Lane>());
    return own.getOrInsertComputed(lane, () => ({ waiting: new Set(), inProgress: 0 }));
  }

  /** The request whose turn it is. Its caller and its lane go to the back. */
  next(): Entry | null {
    for (const [caller, own] of this.#byCaller) {
      for (const [name, lane] of own) {
        const [first] = lane.waiting;
        if (first === undefined || lane.inProgress >= limitOf(first.request)) continue;
        moveToEnd(own, name, lane);
        moveToEnd(this.#byCaller, caller, own);
        return first;
      }
    }
    return null;
  }

  dropIfIdle({ request, lane }: Entry): void {
    const own = this.#byCaller.get(request.caller);
    if (lane.waiting.size + lane.inProgress > 0 || own?.get(request.lane) !== lane) return;
    own.delete(request.lane);
    if (own.size === 0) this.#byCaller.delete(request.caller);
  }
}

export class RequestQueue {
  readonly waiting: Record<RequestClass, number> = { power: 0, ordinary: 0, anonymous: 0 };
  readonly shed: Record<RequestClass, number> = { power: 0, ordinary: 0, anonymous: 0 };
  readonly #budget: PassBudget;
  readonly #after: Clock['after'];
  readonly #power = new Lanes();
  readonly #others = new Lanes();
  /** The requests that were shed, and have not been told yet. */
  readonly #refused: QueuedRequest[] = [];

  constructor(budget: PassBudget, after: Clock['after']) {
    this.#budget = budget;
    this.#after = after;
  }

  /** Returns what to call when the request has ended, or its client has left. */
  add(request: QueuedRequest): () => void {
    const lanes = request.class === 'power' ? this.#power : this.#others;
    const lane = lanes.of(request);
    if (lane.waiting.size >= queueLimits.maxPerLane) {
      this.#shed(request);
      return () => {};
    }
    const entry: Entry = { request, lanes, lane, timer: null, isCounted: false };
    lane.waiting.add(entry);
    this.waiting[request.class] += 1;
    // The first of a lane waits only for its turn, or for a stall of the daemon to end.
    if (lane.waiting.size > 1 && request.kind !== 'upgrade') {
      entry.timer = this.#after(queueLimits.maxWaitMs, () => {
        this.#remove(entry);
        this.#shed(request);
      });
    }
    this.#askForTurn(lanes);
    return () => this.#remove(entry);
  }

  #askForTurn(lanes: Lanes): void {
    if (lanes.hasAskedForTurn) return;
    lanes.hasAskedForTurn = true;
    this.#budget.take(() => {
      lanes.hasAskedForTurn = false;
      const entry = lanes.next();
      if (entry !== null) this.#begin(entry);
    }, lanes === this.#power);
  }

  #begin(entry: Entry): void {
    const { request, lane, lanes } = entry;
    this.#leaveQueue(entry);
    if (limitOf(request) < Infinity) {
      entry.isCounted = true;
      lane.inProgress += 1;
      this.#count(entry, queueLimits.maxCountedMs);
    }
    lanes.dropIfIdle(entry);
    this.#askForTurn(lanes);
    request.begin();
  }

  #count(entry: Entry, leftMs: number): void {
    const { countedMs } = queueLimits;
    entry.timer = this.#after(countedMs, () => {
      const mayCompute = entry.request.kind === 'read' && this.#budget.isExhausted;
      if (mayCompute && leftMs > countedMs) this.#count(entry, leftMs - countedMs);
      else this.#remove(entry);
    });
  }

  #leaveQueue(entry: Entry): void {
    entry.timer?.cancel();
    if (entry.lane.waiting.delete(entry)) this.waiting[entry.request.class] -= 1;
  }

  #remove(entry: Entry): void {
    const { lane, lanes } = entry;
    this.#leaveQueue(entry);
    if (entry.isCounted) {
      entry.isCounted = false;
      lane.inProgress -= 1;
      if (lane.waiting.size > 0) this.#askForTurn(lanes);
    }
    lanes.dropIfIdle(entry);
  }

  #shed(request: QueuedRequest): void {
    this.shed[request.class] += 1;
    if (this.#refused.push(request) === 1) this.#refuseInTurn();
  }

  /** Thousands of refusals at once would be a stall too. Their pace also slows a client that retries at once. */
  #refuseInTurn(): void {
    this.#budget.take(() => {
      const due = this.#refused.splice(0, refusalsPerTurn);
      if (this.#refused.length > 0) this.#refuseInTurn();
      for (const request of due) request.shed();
    }, true);
  }
}
