// The clock by which the API cuts its own long work into slices, so that the daemon serves its guests in between.

import { collect, inSlices } from '../../ports/slices.ts';

export const turns = {
  now: (): number => performance.now(),
  defer: (callback: () => void): void => void setImmediate(callback),
};

export const collected = <Item>(items: Iterable<Item>): Promise<Item[]> =>
  inSlices(turns, collect(items));
