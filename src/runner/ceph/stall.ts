// Whether QEMU would stand still if it drained a VM's RBD images. It answers nothing until their requests have ended.

import type { VmId } from '../../model/ids.ts';
import type { OperationRule } from '../../model/operations/conflicts.ts';
import { type ImageProblem, stallsGuests } from '../../model/storage-problem.ts';
import { type DiskSpec, imagesOf } from '../../model/vm/vm.ts';
import type { Guest } from '../../ports/guests.ts';
import { moveStateIn, type RunnerContext } from '../context.ts';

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

type StallContext = Pick<RunnerContext, 'cephPools' | 'storage'>;

interface VmWithGuest {
  readonly vm: VmId;
  readonly guest: Guest | null;
  readonly operation: OperationRule | null;
}

/** The VM's disks, and those that an operation is giving to its guest or taking away, such as both sides of a move. */
function disksInGuest(
  { storage }: StallContext,
  { vm, guest, operation }: VmWithGuest,
): readonly DiskSpec[] {
  const disks = storage.vm(vm)?.spec.disks ?? [];
  if (operation === null && guest?.blockCopy?.last?.isSettled !== false) return disks;
  const { spares } = moveStateIn(storage, vm);
  return [...disks, ...spares.flatMap(({ disk, role }) => (role === 'binned' ? [] : disk))];
}

/** Whether the last probe has found a problem for which the guest's requests, and a drain by its QEMU, would wait. */
export function waitsForCeph(context: StallContext, entry: VmWithGuest): boolean {
  return cephStallOf(context, disksInGuest(context, entry), { drains: 'osds' }) !== null;
}

/** QEMU does not show a request that waits for Ceph, so its silence, or its guest's, proves nothing until Ceph has answered
 * a full probe. Never rejects. */
export async function mayWaitForCeph(context: StallContext, entry: VmWithGuest): Promise<boolean> {
  const { cephPools } = context;
  const images = imagesOf(disksInGuest(context, entry));
  if (images === undefined) return false;
  const found = cephPools.problemOf(images) ?? (await cephPools.probeInFull(images));
  return found !== null && found.problem.reachesOsds !== true;
}
