// The pairs of failures that each layout of the failure matrix has.

import { readScenario } from '../../src/scenario/read.ts';
import type { Scenario } from '../../src/scenario/scenario.ts';
import { hasRooms, type Layout, layouts } from '../../src/simulator/explore/outages/layouts.ts';

const kinds = ['host', 'drive', 'witness', 'link', 'interlink', 'room', 'maintenance'] as const;
export type Kind = (typeof kinds)[number];

export const gaps = [
  { id: '0s', title: 'At once', ms: 0 },
  { id: '5m', title: 'Five minutes apart', ms: 300_000 },
] as const;

/** One run of the simulator. */
export interface Pair {
  /** Such as `three-hosts/host+drive@5m`. */
  readonly id: string;
  readonly layout: Layout;
  readonly first: Kind;
  readonly second: Kind;
  readonly gap: (typeof gaps)[number];
}

export function kindsOf(layout: Layout): Kind[] {
  return kinds.filter(
    (kind) => (kind !== 'room' || hasRooms(layout)) && (kind !== 'interlink' || layout.isStretched),
  );
}

/**
 * A layout has one witness and one interlink, and no traffic crosses the interlink once a whole side is away. Where the
 * third voter is an ordinary host, it is only paired with the loss of another.
 */
function isPossible(layout: Layout, first: Kind, second: Kind): boolean {
  const both = [first, second];
  if (!layout.isStretched && both.includes('witness')) return both.includes('host');
  if (second === 'witness') return first !== 'witness';
  if (second !== 'interlink') return true;
  const inRooms = hasRooms(layout) ? ['host', 'maintenance'] : [];
  return ['drive', 'witness', ...inRooms].includes(first);
}

export const pairs: readonly Pair[] = layouts.flatMap((layout) =>
  gaps.flatMap((gap) =>
    kindsOf(layout).flatMap((first) =>
      kindsOf(layout)
        .filter((second) => isPossible(layout, first, second))
        .map((second) => {
          const id = `${layout.id}/${first}+${second}@${gap.id}`;
          return { id, layout, first, second, gap };
        }),
    ),
  ),
);

/** The drive that has a host's replicas. Its other data drive is empty, because `fast` drives are the second choice. */
export const replicaDrive = 'd1';

/** Each runs on the host with the replica of one side. */
export const runningVms = ['on-first', 'on-second'] as const;
/** They have written their disks and are off. One is started after both failures, and one after the return of the first. */
export const stoppedVms = ['off-1', 'off-2'] as const;

/** Heartbeats and other periodic work take most of a run's time, so they are rarer than by default. */
const options = {
  heartbeatInterval: '3s',
  suspectAfter: '6500ms',
  failAfter: '8s',
  leaseDuration: '10s',
  repairInterval: '3s',
  resyncRetry: '3s',
  directorySync: '15s',
};

/** The cluster before any failure. `isPrepared`: it has partial replicas, and its votes retreat. */
export function scenarioOf({ id, layout }: Pair, isPrepared: boolean): Scenario {
  const { sides, witness, spares, isStretched } = layout;
  const at = (site: string) => (hasRooms(layout) ? { site } : {});
  const devices = [
    { name: replicaDrive, class: 'large', diskGiB: 2000 },
    { name: 'd2', class: 'fast', diskGiB: 400 },
  ];
  const full = (name: string, site = '') => ({ name, diskClass: 'fast', devices, ...at(site) });
  const hosts = [
    ...sides[0].map((name) => full(name, 'east')),
    ...sides[1].map((name) => full(name, 'west')),
    isStretched ? { name: witness, kind: 'witness', ...at('third') } : full(witness),
    ...spares.map((name) => full(name)),
  ];
  const storageHosts = [sides[0][0], sides[1][0], witness];
  const vms = [runningVms, stoppedVms].flatMap((names) =>
    names.map((name, side) => ({ name, on: storageHosts[side], disks: ['4MiB'], storageHosts })),
  );
  const settings = isPrepared ? {} : { partialReplicas: false, voteRetreat: false };
  return readScenario(JSON.stringify({ name: id, cluster: { hosts, options, ...settings }, vms }));
}
