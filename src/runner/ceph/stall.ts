// Whether QEMU would stand still if it drained a VM's RBD images. It answers nothing until their requests have ended.

import type { OperationRule } from '../../model/operations/conflicts.ts';
import { type ImageProblem, stallsGuests } from '../../model/storage-problem.ts';
import { type DiskSpec, imagesOf } from '../../model/vm/vm.ts';
import type { RunnerContext } from '../context.ts';

export type Drain = Pick<OperationRule, 'drains' | 'freesPool'>;

/** The problem of Ceph for which QEMU would wait if it drained these disks now; null if there is none. */
export function cephStallOf(
  { cephPools }: Pick<RunnerContext, 'cephPools'>,
  disks: readonly DiskSpec[],
  { drains, freesPool }: Drain,
): ImageProblem | null {
  if (drains === undefined) return null;
  const stalls = ({ problem }: ImageProblem): boolean =>
    drains === 'osds' ? stallsGuests(problem) : !(freesPool && problem.kind === 'full');
  const problems = Object.entries(imagesOf(disks) ?? {}).flatMap(
    ([storage, images]) => cephPools.problemOf({ [storage]: images }) ?? [],
  );
  return problems.find(stalls) ?? null;
}
