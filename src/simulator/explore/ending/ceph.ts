// Ends the faults of Ceph after a run.

import { scenarioCeph } from '../../../scenario/cluster.ts';
import type { Scenario, StepKind } from '../../../scenario/scenario.ts';

/** The host `cut` loses Ceph instead. */
export function cephEnds(
  { cluster: { backend, hosts }, steps }: Scenario,
  cut?: string,
): StepKind[] {
  if (backend !== 'ceph') return [];
  const osds = Array.from({ length: scenarioCeph.osds }, (_, id) => id);
  return [
    { kind: 'startOsd', osds },
    { kind: 'thawOsd', osds },
    { kind: 'startMonitors' },
    ...steps.flatMap(simulatedEnd),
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

/** The lab lacks these steps, so a scenario gets them only if it needs them. */
function simulatedEnd(step: StepKind): StepKind[] {
  if (step.kind === 'silenceGroup') return [{ kind: 'reviveGroup', group: step.group }];
  if (step.kind === 'openForeignWriter') return [{ kind: 'closeForeignWriter', vm: step.vm }];
  if (step.kind === 'fillSecondPool') return [{ kind: 'freeSecondPool' }];
  return step.kind === 'silenceSecondPool' ? [{ kind: 'reviveSecondPool' }] : [];
}
