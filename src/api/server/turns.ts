// The clock by which the API cuts its own long work into slices, so that the daemon serves its guests in between.

import { budget, defer } from '../../platform/turn.ts';
import { collect, inSlices } from '../../ports/slices.ts';

export const turns = { now: (): number => performance.now(), defer, budget };

export const collected = <Item>(items: Iterable<Item>): Promise<Item[]> =>
  inSlices(turns, collect(items));
