// Drains the microtask queue synchronously, for the simulator. JavaScript has no call for that, and yielding to the
// event loop after each of a million simulated events costs more than the events. So this uses V8's own intrinsic, as
// V8's tests do (docs/internals/decisions/0007). It does nothing from within a promise reaction: call whatever uses it from its
// own turn of the event loop (`inOwnTurn`).

import { setFlagsFromString } from 'node:v8';
import { runInThisContext } from 'node:vm';

let checkpoint: (() => void) | null = null;

/** Returns the function; throws if this JavaScript engine has none. */
export function settlePromises(): () => void {
  if (checkpoint !== null) return checkpoint;
  setFlagsFromString('--allow-natives-syntax');
  try {
    checkpoint = runInThisContext('() => %PerformMicrotaskCheckpoint()') as () => void;
    checkpoint(); // compiled now, while the syntax is allowed
  } finally {
    setFlagsFromString('--no-allow-natives-syntax');
  }
  return checkpoint;
}

/** Runs the work in a turn of the event loop of its own, outside of all promises. */
export function inOwnTurn<T>(work: () => T): Promise<T> {
  return new Promise((resolve, reject) => {
    setImmediate(() => {
      try {
        resolve(work());
      } catch (error) {
        reject(error);
      }
    });
  });
}
