// A linearizability checker: it searches for an order of the operations, consistent with their start and end times, in
// which a single register would have given the same answers. It follows Wing and Gong (1993), with Lowe's (2017) cache
// of the pairs of completed operations and state that led nowhere.

export interface Operation<State> {
  /** Used in the message of a failed test. */
  readonly name: string;
  readonly invokedAt: number;
  /** Infinity if the outcome is not known: the operation may take effect at any later time, or never. */
  readonly returnedAt: number;
  /** The state after the operation, or null if its answer is impossible in this state. */
  readonly apply: (state: State) => State | null;
}

/** Returns an order of the operations that explains their answers, or null if there is none. */
export function linearize<State extends string | number>(
  initial: State,
  operations: readonly Operation<State>[],
): Operation<State>[] | null {
  const sorted = [...operations].sort((a, b) => a.invokedAt - b.invokedAt);
  const visited = new Set<string>();
  const order: Operation<State>[] = [];

  function search(done: bigint, state: State): boolean {
    // The next operation in the order began before the first of the remaining ones returned.
    let firstReturn = Number.POSITIVE_INFINITY;
    for (const [index, operation] of sorted.entries()) {
      if ((done >> BigInt(index)) & 1n) continue;
      if (operation.invokedAt > firstReturn) break;
      firstReturn = Math.min(firstReturn, operation.returnedAt);
    }
    if (firstReturn === Number.POSITIVE_INFINITY) return true; // the rest needs not to happen
    const key = `${done.toString(36)} ${state}`;
    if (visited.has(key)) return false;
    visited.add(key);
    for (const [index, operation] of sorted.entries()) {
      if (operation.invokedAt > firstReturn) break;
      if ((done >> BigInt(index)) & 1n) continue;
      const next = operation.apply(state);
      if (next === null) continue;
      order.push(operation);
      if (search(done | (1n << BigInt(index)), next)) return true;
      order.pop();
    }
    return false;
  }

  return search(0n, initial) ? order : null;
}
