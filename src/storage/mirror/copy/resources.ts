// The devices and links that a request uses, as its writer sees them. A copy gives way only to the guests that it shares
// one of them with.

import type { Replica } from '../replica.ts';

/** The id of a device, or one of the names below. */
export type Resource = string;

/** Every guest's request uses the host's processors. */
export const wholeHost: Resource = 'host';
/** The writer's own link carries the data of all other hosts' replicas, and is full duplex. */
const link = { in: 'link in', out: 'link out' } as const;

type Placed = Pick<Replica, 'component' | 'isLocal'>;

export interface Uses {
  readonly reads: readonly Resource[];
  readonly writes: readonly Resource[];
}

/** For data that is read from `source`, and written to `targets`. */
export function usesOf(source: Placed | undefined, targets: readonly Placed[] = []): Uses {
  const sources = source === undefined ? [] : [source];
  return { reads: resourcesOf(sources, link.in), writes: resourcesOf(targets, link.out) };
}

/** For work that reads these replicas where they are, and sends next to nothing. */
export function usesInPlace(replicas: readonly Placed[]): Uses {
  return { reads: devicesOf(replicas), writes: [] };
}

function resourcesOf(replicas: readonly Placed[], direction: Resource): Resource[] {
  const isRemote = replicas.some(({ isLocal }) => !isLocal);
  return [...devicesOf(replicas), ...(isRemote ? [direction] : [])];
}

function devicesOf(replicas: readonly Placed[]): Resource[] {
  return [...new Set(replicas.map(({ component }) => component.store))];
}
