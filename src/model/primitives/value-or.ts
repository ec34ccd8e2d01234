// For what may fail without harm, such as reading a file that may be gone, or parsing what may be damaged.

/** The result of `work`, or `fallback` if it throws. */
export function valueOr<Value, Fallback = Value>(
  work: () => Value,
  fallback: Fallback,
): Value | Fallback {
  try {
    return work();
  } catch {
    return fallback;
  }
}
