// One time budget for each pass of the event loop, shared by all work that can wait: the API's requests, and the slices of
// long computations. They take turns, so timers and messages wait for one budget, however much such work there is.

export const passBudgetMs = 4;
const turnsPerPass = 16;
/** After so many urgent turns an ordinary one follows, so that urgent work cannot starve the rest. */
const maxUrgentInRow = 8;
/** For how long `skipPass` can keep the work waiting. */
const maxSkipMs = 250;

interface Loop {
  now(): number;
  defer(callback: () => void): void;
}

export class PassBudget {
  readonly #loop: Loop;
  readonly #urgent: (() => void)[] = [];
  readonly #ordinary: (() => void)[] = [];
  #urgentInRow = 0;
  #isScheduled = false;
  #skippedInRow = 0;
  /** Zero unless the present pass is to be skipped. */
  #maxSkipsInRow = 0;
  #isExhausted = false;
  /** When the budget of the latest pass ends. */
  #endMs = Number.NEGATIVE_INFINITY;

  constructor(loop: Loop) {
    this.#loop = loop;
  }

  /** Whether any work waits for a turn. */
  get isContended(): boolean {
    return this.#urgent.length + this.#ordinary.length > 0;
  }

  /** Whether work still waits because the latest pass has run out of time. */
  get isExhausted(): boolean {
    return this.#isExhausted && this.isContended;
  }

  /** Calls `turn` after the turns that were asked for earlier, in a pass that has time left. */
  take(turn: () => void, isUrgent = false): void {
    (isUrgent ? this.#urgent : this.#ordinary).push(turn);
    this.#schedule();
  }

  /** Keeps the present pass short, for work of which the event loop does only one piece in each pass. */
  skipPass(maxInRow: number): void {
    if (this.#isScheduled) this.#maxSkipsInRow = maxInRow;
  }

  /** Each turn is a callback of its own, so the promises that it settles run, and are timed, before the next. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    let isSkipped = false;
    for (let turn = 1; turn <= turnsPerPass; turn += 1) {
      this.#loop.defer(() => {
        if (turn === 1) isSkipped = !this.#beginPass();
        const hasTime = !isSkipped && (turn === 1 || this.#loop.now() < this.#endMs);
        const next = hasTime ? this.#next() : undefined;
        if (turn === turnsPerPass) {
          this.#isExhausted = !hasTime;
          this.#isScheduled = false;
          if (this.isContended) this.#schedule();
        }
        next?.();
      });
    }
  }

  /** Returns false if the pass is skipped. */
  #beginPass(): boolean {
    const nowMs = this.#loop.now();
    const isSkipped = this.#skippedInRow < this.#maxSkipsInRow && nowMs < this.#endMs + maxSkipMs;
    this.#maxSkipsInRow = 0;
    this.#skippedInRow = isSkipped ? this.#skippedInRow + 1 : 0;
    if (!isSkipped) this.#endMs = nowMs + passBudgetMs;
    return !isSkipped;
  }

  #next(): (() => void) | undefined {
    const mayBeUrgent = this.#urgentInRow < maxUrgentInRow || this.#ordinary.length === 0;
    const isUrgent = this.#urgent.length > 0 && mayBeUrgent;
    this.#urgentInRow = isUrgent ? this.#urgentInRow + 1 : 0;
    return (isUrgent ? this.#urgent : this.#ordinary).shift();
  }
}
