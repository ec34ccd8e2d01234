// Waits for several calls that end with a callback, of which none may be cut short by the failure of another.

/** Returns a callback. After so many calls of it, `done` gets the arguments of the first one that had an error. */
export function afterAll<Failure, Rest extends unknown[] = []>(
  count: number,
  done: (error: Failure | null, ...rest: Rest) => void,
): (error: Failure | null, ...rest: Rest) => void {
  let missing = count;
  let first: [Failure | null, ...Rest] | null = null;
  return (...result) => {
    if (first === null || first[0] === null) first = result;
    missing -= 1;
    if (missing === 0) done(...first);
  };
}
