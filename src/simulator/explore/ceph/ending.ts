// Ends the faults of Ceph after a run.

import { type CephStep, scenarioCeph } from '../../../scenario/ceph/step-kinds.ts';
import type { ScenarioCluster } from '../../../scenario/scenario.ts';

/** The host `cut` loses Ceph instead. */
export function cephEnds({ backend, hosts }: ScenarioCluster, cut?: string): CephStep[] {
  if (backend !== 'ceph') return [];
  const osds = Array.from({ length: scenarioCeph.osds }, (_, id) => id);
  return [
    { kind: 'startOsd', osds },
    { kind: 'thawOsd', osds },
    { kind: 'startMonitors' },
    { kind: 'freePool' },
    { kind: 'restoreKey' },
    ...hosts.map(
      ({ name: host }): CephStep => ({
        kind: host === cut ? 'cutFromCeph' : 'reconnectToCeph',
        host,
      }),
    ),
  ];
}
