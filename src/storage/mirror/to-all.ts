// Waits for several requests with callbacks, such as one to each replica.

/** Submits a request for each item, and calls back when all have landed; at once if there are none. */
export function toAll<Item>(
  items: readonly Item[],
  submit: (item: Item, landed: () => void) => void,
  done: () => void,
): void {
  let missing = items.length;
  if (missing === 0) return done();
  const landed = () => {
    missing -= 1;
    if (missing === 0) done();
  };
  for (const item of items) submit(item, landed);
}

export function flushAll(
  replicas: readonly { flush(done: () => void): void }[],
  done: () => void,
): void {
  toAll(replicas, (replica, landed) => replica.flush(landed), done);
}
