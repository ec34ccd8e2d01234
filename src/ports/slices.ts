// Cooperative time slicing for long computations. Each is a generator that yields wherever it may be interrupted, so
// that heartbeats and disk requests are served in between. All computations share the clock's budget (pass-budget.ts).

import type { Clock } from './clock.ts';

export type Work<Result> = Generator<void, Result, void>;

type SliceClock = Pick<Clock, 'now' | 'defer' | 'budget'>;

const sliceMs = 2;
/** The first slice takes no turn, so it is short if other work waits for one. */
const firstSliceMs = ({ budget }: SliceClock): number => (budget?.isContended ? 0.2 : sliceMs);

const nextSlice = (clock: SliceClock): Promise<void> =>
  new Promise((resolve) => (clock.budget ? clock.budget.take(resolve) : clock.defer(resolve)));

export async function inSlices<Result>(clock: SliceClock, work: Work<Result>): Promise<Result> {
  let endMs = clock.now() + firstSliceMs(clock);
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
    if (clock.now() < endMs) continue;
    await nextSlice(clock);
    endMs = clock.now() + sliceMs;
  }
}

export function atOnce<Result>(work: Work<Result>): Result {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

/** For work that has no place to be interrupted: other work may run before it. */
export function* inOneStep<Result>(compute: () => Result): Work<Result> {
  yield;
  return compute();
}

/** For a loop whose steps are asynchronous, but may never wait: await the returned function between them. */
export function pacing(clock: SliceClock): () => Promise<void> {
  let endMs = clock.now() + firstSliceMs(clock);
  return async () => {
    if (clock.now() < endMs) return;
    await nextSlice(clock);
    endMs = clock.now() + sliceMs;
  };
}

/** For items that take microseconds each. */
export function* forEachOf<Item>(items: Iterable<Item>, visit: (item: Item) => void): Work<void> {
  let count = 0;
  for (const item of items) {
    visit(item);
    if (++count % 16 === 0) yield;
  }
}

export function* flatMapOf<Item, Result>(
  items: Iterable<Item>,
  map: (item: Item) => readonly Result[],
): Work<Result[]> {
  const all: Result[] = [];
  yield* forEachOf(items, (item) => all.push(...map(item)));
  return all;
}

export function* filterOf<Item>(
  items: Iterable<Item>,
  test: (item: Item) => boolean,
): Work<Item[]> {
  const kept: Item[] = [];
  yield* forEachOf(items, (item) => test(item) && kept.push(item));
  return kept;
}

export function* someOf<Item>(items: Iterable<Item>, test: (item: Item) => boolean): Work<boolean> {
  let count = 0;
  for (const item of items) {
    if (test(item)) return true;
    if (++count % 16 === 0) yield;
  }
  return false;
}

export function* collect<Item>(items: Iterable<Item>): Work<Item[]> {
  const all: Item[] = [];
  yield* forEachOf(items, (item) => all.push(item));
  return all;
}
