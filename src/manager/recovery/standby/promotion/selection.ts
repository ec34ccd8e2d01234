// The VMs that a request to test, promote or demote means, in the order of their priority.

import { HoldfastError } from '../../../../model/errors.ts';
import { flatMapOf, inSlices } from '../../../../ports/slices.ts';
import type { PlanRequest } from '../../../../schema/standby/promotion.ts';
import type { VmView } from '../../../../storage/api/storage.ts';
import { refused } from '../../../refused.ts';
import type { ManagerContext } from '../../../shared-context.ts';
import { rankOf } from '../../../vms/group/group.ts';

/** `applies` filters only what `tag` and `all` select, and `kind` names those VMs. */
export async function selected(
  { storage, views, clock }: ManagerContext,
  { vms, tag, all }: Pick<PlanRequest, 'vms' | 'tag' | 'all'>,
  kind = 'standby VM',
  applies = (view: VmView): boolean => view.spec.standby !== undefined,
): Promise<VmView[]> {
  if ([vms, tag, all].filter(Boolean).length !== 1)
    throw refused('vms', 'expected one of vms, tag and all');
  await storage.caughtUp();
  const ids = new Set(vms?.map((name) => views.find(name).vm) ?? storage.vmIds());
  const isWanted = (view: VmView): boolean =>
    view.lifecycle === 'ready' &&
    applies(view) &&
    (tag === undefined || view.spec.tags?.includes(tag) === true);
  const finding = flatMapOf(ids, (vm) => {
    const view = storage.vm(vm);
    return view !== null && (vms !== undefined || isWanted(view)) ? [view] : [];
  });
  const found = await inSlices(clock, finding);
  if (found.length > 0)
    return found.sort((a, b) => rankOf(a) - rankOf(b) || (a.name < b.name ? -1 : 1));
  const tagged = tag === undefined ? '' : ` with the tag ${tag}`;
  throw new HoldfastError('unknown-vm', `There is no ${kind}${tagged}`);
}
