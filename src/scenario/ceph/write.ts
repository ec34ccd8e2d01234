// The keys with which a scenario file spells the steps that affect Ceph.

import { type CephStep, scenarioCeph } from './step-kinds.ts';

/** `undefined` leaves a key out. */
export function cephKeys(
  step: CephStep,
): Readonly<Record<string, string | number | readonly number[] | undefined>> {
  if ('osds' in step) return { [step.kind]: step.osds.length === 1 ? step.osds[0] : step.osds };
  if (step.kind === 'cutFromCeph') return { cutFromCeph: step.host, only: step.only };
  return { [step.kind]: 'host' in step ? step.host : scenarioCeph.storage };
}
