// The queue in front of a device for one kind of request. Components take turns by deficit round-robin, so a disk with
// a thousand requests in flight gets no more of the device than one with ten. The device gets only as many requests at
// once as it completes promptly: the others wait here, where the order is fair and a wait is not mistaken for a hang.

import { LinkedList, type ListNode } from '../../../model/primitives/linked-list.ts';
import type { Clock } from '../../../ports/clock.ts';

/** Bounds of the depth, which is the total cost of the requests that the device has. A spinning disk completes the
 * largest depth in about a second. */
export const depthBounds = { min: 16, max: 96 } as const;
/** What a prompt request adds to the depth. A late one takes 1 away. */
const depthStep = 1 / 16;
/** One component gets no more of the depth, so that its stuck requests do not block the others. */
const maxShare = 3 / 4;
/** While fewer components have requests at the device, any other may start one beyond the depth. Their stuck requests
 * can hold the whole depth, because it shrinks after they were started. */
const fewFlows = 8;
/** A spinning disk transfers this much in about the time of a seek. */
const bytesPerCost = 256 * 1024;
const maxCost = 24;
/** The cost that a component may start in one turn while the device is fast. Its small requests then reach its file
 * together, and share a thread and a sync. On a slower device others would wait too long, and the quantum is 1. */
const fastQuantum = 16;
/** A device is fast if it completed the last request within this fraction of the target. */
const fastPart = 1 / 16;

/** The cost of a request that transfers this many bytes; 1 for a small one. */
export function costOf(bytes: number): number {
  return bytes >= bytesPerCost ? Math.min(maxCost, 1 + Math.floor(bytes / bytesPerCost)) : 1;
}

/** Starts a request, which must call `ended` once. */
type Start = (ended: () => void) => void;

interface Waiting extends ListNode {
  readonly cost: number;
  readonly start: Start;
}

/** The requests of one component. */
interface Flow extends ListNode {
  readonly waiting: LinkedList<Waiting>;
  runningCost: number;
  /** The cost that the flow may start before it needs another turn. */
  credit: number;
}

const isIdle = (flow: Flow): boolean => flow.runningCost === 0 && flow.waiting.first === null;

export class FairQueue {
  /** When a request last completed. */
  movedAtMs = Number.NEGATIVE_INFINITY;
  /** The number of components with a request, waiting or running. */
  activeComponents = 0;
  private readonly clock: Clock;
  private readonly targetMs: number;
  private depth: number = depthBounds.max;
  private quantum = 1;
  private runningCost = 0;
  private runningFlows = 0;
  private readonly flows = new WeakMap<object, Flow>();
  /** Flows that have a request waiting and are within their share, the next one first. */
  private readonly turns = new LinkedList<Flow>();
  private isStarting = false;
  private readonly part: () => number;
  private congestedUntilMs = Number.NEGATIVE_INFINITY;
  private isRetryDue = false;

  /** `targetMs`: a request that the device has for longer is late. `part`: how much of its depth the queue may use while it
   * is congested. */
  constructor(clock: Clock, targetMs: number, part: () => number = () => 1) {
    this.part = part;
    this.clock = clock;
    this.targetMs = targetMs;
  }

  /** Whether the device has lately not been fast. */
  get isCongested(): boolean {
    return this.clock.now() < this.congestedUntilMs;
  }

  add(component: object, cost: number, start: Start): void {
    const flow = this.flowOf(component);
    if (isIdle(flow)) this.activeComponents += 1;
    flow.waiting.add({ cost, start, previous: null, next: null });
    this.lineUp(flow);
    this.startWaiting();
  }

  private flowOf(component: object): Flow {
    return this.flows.getOrInsertComputed(component, () => {
      const waiting = new LinkedList<Waiting>();
      return { waiting, runningCost: 0, credit: 0, previous: null, next: null };
    });
  }

  private lineUp(flow: Flow): void {
    if (flow.waiting.first === null || this.turns.has(flow)) return;
    if (this.isWithinShare(flow)) this.turns.add(flow);
  }

  private isWithinShare(flow: Flow): boolean {
    return flow.runningCost < this.depth * maxShare;
  }

  /** A loop, because requests may end at once: thousands of them in a row would need too much stack. */
  private startWaiting(): void {
    if (this.isStarting) return;
    this.isStarting = true;
    try {
      for (let flow = this.nextFlow(); flow !== null; flow = this.nextFlow()) this.takeTurn(flow);
    } finally {
      this.isStarting = false;
    }
  }

  private nextFlow(): Flow | null {
    let flow = this.turns.first;
    if (flow === null) return null;
    const offered = this.part();
    const part = offered < 1 && this.isCongested ? offered : 1;
    if (this.runningCost < this.depth * part) return flow;
    if (part < 1) this.retryLater();
    if (this.runningFlows >= Math.max(2, fewFlows * part)) return null;
    while (flow !== null && flow.runningCost > 0) flow = this.turns.after(flow);
    return flow;
  }

  /** If stuck requests hold all of the queue's part, no completion would start the others when the congestion ends. */
  private retryLater(): void {
    if (this.isRetryDue) return;
    this.isRetryDue = true;
    this.clock.after(this.targetMs, () => {
      this.isRetryDue = false;
      this.startWaiting();
    });
  }

  /** A turn that has begun is completed, even beyond the depth. */
  private takeTurn(flow: Flow): void {
    flow.credit += this.quantum;
    for (let request = flow.waiting.first; request !== null; request = flow.waiting.first) {
      if (flow.credit < request.cost) break;
      flow.credit -= request.cost;
      this.start(flow, request);
      if (!this.isWithinShare(flow)) break;
    }
    if (flow.waiting.first === null || !this.isWithinShare(flow)) flow.credit = 0;
    this.turns.remove(flow);
    this.lineUp(flow);
  }

  private start(flow: Flow, request: Waiting): void {
    const { cost } = request;
    flow.waiting.remove(request);
    if (flow.runningCost === 0) this.runningFlows += 1;
    flow.runningCost += cost;
    this.runningCost += cost;
    const startedAtMs = this.clock.now();
    request.start(() => this.ended(flow, cost, startedAtMs));
  }

  private ended(flow: Flow, cost: number, startedAtMs: number): void {
    this.movedAtMs = this.clock.now();
    const tookMs = this.movedAtMs - startedAtMs;
    this.quantum = tookMs <= this.targetMs * fastPart ? fastQuantum : 1;
    if (this.quantum === 1) this.congestedUntilMs = this.movedAtMs + 2 * this.targetMs;
    // A queue with a small part completes few requests, and must keep in step with the others all the same.
    const change = (cost / this.part()) * (tookMs > this.targetMs ? -1 : depthStep);
    this.depth = Math.max(depthBounds.min, Math.min(depthBounds.max, this.depth + change));
    flow.runningCost -= cost;
    this.runningCost -= cost;
    if (flow.runningCost === 0) this.runningFlows -= 1;
    if (isIdle(flow)) this.activeComponents -= 1;
    else this.lineUp(flow);
    this.startWaiting();
  }
}
