// Memoises the mapping of a list that is read often, and is replaced when it changes.

export function mappedList<From, To>(
  source: () => readonly From[],
  map: (item: From) => To,
): () => readonly To[] {
  let from: readonly From[] = [];
  let to: readonly To[] = [];
  return () => {
    const now = source();
    if (now !== from || now.length !== to.length) to = now.map(map);
    from = now;
    return to;
  };
}
