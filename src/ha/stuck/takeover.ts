// Answers whether this host could run the stuck guests of another host. It makes the checks of placement and of a start,
// and reserves nothing: its master orders the start, once the lock is free.

import { asHoldfastError } from '../../model/errors.ts';
import { footprintOf, less } from '../../model/ha/footprint.ts';
import { restartFacts } from '../../model/ha/protection.ts';
import type { VmId } from '../../model/ids.ts';
import { imagesOf } from '../../model/vm/vm.ts';
import type { VmView } from '../../storage/api/storage.ts';
import { holds, isSuited, placeable, type Target } from '../placement/placement.ts';
import type { StuckContext } from './context.ts';
import type { FullProbe } from './full-probes.ts';
import { outOfReach, type StuckReport, type TakeoverAnswer } from './messages.ts';

/** Returns no answer if this host runs no VMs. */
export async function answerTakeover(
  context: StuckContext,
  units: StuckReport['units'],
  probe: FullProbe,
): Promise<TakeoverAnswer[]> {
  const { self, storage, targets } = context;
  const own = targets.reported().find(({ host }) => host === self);
  if (own === undefined) return [];
  // A VM that has just been taken over has its memory already.
  const wanted = units.map((vms) => vms.filter((vm) => own.running.every((it) => it.vm !== vm)));
  const problems = await Promise.all(
    wanted.map(
      async (vms) => (await refusalOf(context, own, vms)) ?? cephRefusal(context, probe, vms),
    ),
  );
  let left = own;
  const refusals = wanted.map((vms, index) => {
    const problem = problems[index] ?? null;
    if (problem !== null) return problem;
    const specs = vms.flatMap((vm) => storage.vm(vm)?.spec ?? []);
    if (!holds(left, specs)) return 'the memory or devices that it needs are not free';
    left = less(left, footprintOf(specs, left.offer));
    return null;
  });
  return [{ host: self, reaches: storage.reachableHosts(), refusals }];
}

/** Why this host could not start the VMs, even with the memory for them; null if it could. */
export async function refusalOf(
  context: StuckContext,
  own: Target,
  vms: readonly VmId[],
): Promise<string | null> {
  const { storage, runner } = context;
  for (const vm of vms) {
    const view = storage.vm(vm);
    if (view?.accessible.accessible !== true || !storage.hasStore()) return outOfReach;
    const refusal = placementRefusal(context, own, view);
    if (refusal !== null) return refusal;
    try {
      await runner.assertResources(view);
    } catch (error) {
      return vms.length === 1 ? asHoldfastError(error).reason : 'a VM of its group cannot start';
    }
  }
  return null;
}

/** This host's last probe may have missed a silent placement group, at which the start would wait. */
async function cephRefusal(
  { storage }: StuckContext,
  probe: FullProbe,
  vms: readonly VmId[],
): Promise<string | null> {
  const images = imagesOf(vms.flatMap((vm) => storage.vm(vm)?.spec.disks ?? []));
  return images === undefined || (await probe(images)) ? null : 'Ceph does not answer';
}

function placementRefusal(context: StuckContext, own: Target, view: VmView): string | null {
  const { membership, targets, evacuation, clock } = context;
  if (!context.hasMaster()) return 'no HA master is elected';
  if (!context.isArmed()) return 'HA is disarmed';
  if (own.isDraining) return 'no VM starts during maintenance or a shutdown';
  if (own.isQuarantined) return 'the storage link is faulty';
  if (evacuation.hasOffered(view.vm, clock.now()))
    return 'it was cut off from its storage minutes ago';
  if (targets.refusalHere(view.vm, true, clock.now()) !== null)
    return 'a placement rule forbids it';
  const need = placeable(restartFacts(view.spec, view.needs), membership);
  return isSuited(need, own) ? null : 'its affinity or its requirements are not met';
}
