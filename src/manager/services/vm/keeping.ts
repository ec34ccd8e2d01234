// Decides whether what a user's request removes or replaces goes to the recycle bin, and reports the outcome.

import { reworded } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { binKeepMs } from '../../../model/settings/settings.ts';
import { binLimits, cannotKeep } from '../../../model/storage/recycle-bin.ts';
import type { Disposal, KeepRequest } from '../../../model/vm/disk-mark.ts';
import type { Removal } from '../../../schema/vm/recycle-bin.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';
import { temporaryMarks } from '../records/temporary.ts';
import { binItemOf } from './bin-items.ts';

type Context = Pick<HostContext, 'storage' | 'settings' | 'clock'>;

/** Part of a task's order. Without `keep`, `whyNot` says why, unless the user has asked for that. */
export type Keeping = Disposal & { readonly whyNot?: string };

/** Why the cluster has no recycle bin; null if it has one. */
export function whyNoBin({ settings }: Context): string | null {
  return binKeepMs(settings) === 0 ? 'the recycle bin is off' : null;
}

/** Throws unless the recycle bin takes the VM and its disks. `what` begins the error. `obstacle` is a reason that
 * the caller has already found why the bin cannot take them. */
export function assertBinTakes(
  { storage }: Context,
  { vm }: VmView,
  what: string,
  obstacle: string | null = null,
): void {
  const why = obstacle ?? (temporaryMarks(storage).has(vm) ? 'it is a temporary VM' : null);
  if (why === null && storage.bin.count() < binLimits.maxItems) return;
  const remedy = 'Purge some of them, or keep new ones for less time with `holdfast bin keep`.';
  const refusal =
    why === null
      ? cannotKeep(`the recycle bin holds ${binLimits.maxItems} items`, remedy)
      : cannotKeep(why);
  throw reworded(refusal, (text) => `${what}: ${text}`);
}

export function keepRequest({ storage, settings }: Context, view: VmView, user: string | null) {
  const projectId = settings.get('project', view.spec.project ?? '')?.id;
  const request: KeepRequest = {
    id: storage.newVmId(),
    keepMs: binKeepMs(settings),
    ...(user && { by: user }),
    ...(projectId && { projectId }),
  };
  return request;
}

/** Throws if the request's data would skip the bin unasked. */
export function keepingFor(
  context: Context,
  view: VmView,
  { user, purge }: { readonly user: string | null; readonly purge?: boolean | undefined },
): Keeping {
  if (purge === true) return { purge };
  const whyNot = whyNoBin(context);
  if (whyNot !== null) return { whyNot };
  assertBinTakes(context, view, `Cannot change the disks of VM ${view.name}`);
  return { keep: keepRequest(context, view, user) };
}

/** For the result of the task, once its change is committed. */
export function outcomeOf(context: Context, vm: VmId, { keep, whyNot }: Keeping = {}): Removal {
  if (keep === undefined) return { binItem: null, whyNotKept: whyNot ?? null };
  const binned = context.storage.bin.diskItem(vm, keep.id);
  if (binned !== null) return { binItem: binItemOf(context, binned), whyNotKept: null };
  return { binItem: null, whyNotKept: 'it has left the recycle bin already' };
}
