// Ends the faults of Ceph after a run.

import { scenarioCeph } from '../../../scenario/cluster.ts';
import type { ScenarioCluster, StepKind } from '../../../scenario/scenario.ts';
import { groupCount } from '../../world/ceph/rados.ts';

/** The host `cut` loses Ceph instead. */
export function cephEnds({ backend, hosts }: ScenarioCluster, cut?: string): StepKind[] {
  if (backend !== 'ceph') return [];
  const osds = Array.from({ length: scenarioCeph.osds }, (_, id) => id);
  return [
    { kind: 'startOsd', osds },
    { kind: 'thawOsd', osds },
    { kind: 'startMonitors' },
    ...Array.from(
      { length: groupCount + 1 },
      (_, group): StepKind => ({ kind: 'reviveGroup', group }),
    ),
    { kind: 'reviveSecondPool' },
    { kind: 'freePool' },
    { kind: 'restoreKey' },
    ...hosts.map(
      ({ name: host }): StepKind => ({
        kind: host === cut ? 'cutFromCeph' : 'reconnectToCeph',
        host,
      }),
    ),
  ];
}
