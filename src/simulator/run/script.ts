// A run as a script: a generator that yields whenever virtual time has to pass. `play` runs it in one synchronous call,
// which needs an engine that can drain promises on request. `playInTurns` needs no such engine, and gives the same run.

import type { VirtualTime } from '../world/time.ts';

interface Wait {
  readonly time: VirtualTime;
  readonly untilMs: number;
  /** Ends the wait early, with the clock at the event that made it true. */
  readonly isOver?: () => boolean;
}

export type Script<T> = Generator<Wait, T, void>;

export function* advance(time: VirtualTime, ms: number): Script<void> {
  yield { time, untilMs: time.now() + ms };
}

/** Runs until the condition holds, checking it every `everyMs`; false if `limitMs` passed first. */
export function* advanceUntil(
  time: VirtualTime,
  condition: () => boolean,
  limitMs: number,
  everyMs = 10,
): Script<boolean> {
  const endMs = time.now() + limitMs;
  while (!condition()) {
    if (time.now() >= endMs) return false;
    yield* advance(time, everyMs);
  }
  return true;
}

/** Runs until the promise, which must not reject, is fulfilled. Throws if that takes more than `limitMs`. */
export function* fulfilled(
  time: VirtualTime,
  work: Promise<unknown>,
  limitMs: number,
): Script<void> {
  let isDone = false;
  void work.then(() => {
    isDone = true;
  });
  yield { time, untilMs: time.now() + limitMs, isOver: () => isDone };
  if (!isDone) throw new Error(`no answer after ${limitMs} ms of virtual time`);
}

export function play<T>(script: Script<T>): T {
  for (;;) {
    const next = script.next();
    if (next.done === true) return next.value;
    const { time, untilMs, isOver } = next.value;
    if (isOver === undefined) time.advanceTo(untilMs);
    else time.runWhile(() => !isOver(), untilMs);
  }
}

/** `nextTurn` resolves in a new turn of the event loop, so after all promise reactions. The world's `settle` may do
 * nothing. */
export async function playInTurns<T>(script: Script<T>, nextTurn: () => Promise<void>): Promise<T> {
  for (;;) {
    const next = script.next();
    if (next.done === true) return next.value;
    const { time, untilMs, isOver } = next.value;
    do await nextTurn();
    while (isOver?.() !== true && time.step(untilMs));
    if (isOver === undefined) time.advanceTo(untilMs);
  }
}
