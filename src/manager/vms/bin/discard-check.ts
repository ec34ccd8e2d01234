// Tells a client, before it asks its user, whether a request that discards data would be refused, and what the recycle bin would
// keep. Each kind of request has its check beside its own code, and runs that check itself.

import { savedMemoryOf } from '../../../model/snapshots/saved-memory.ts';
import { hardDisks } from '../../../model/vm/vm.ts';
import type { DiscardForecast, DiscardRequest } from '../../../schema/vm/recycle-bin.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { dataIdOf } from '../../disk-named.ts';
import type { Keeping } from '../../services/vm/keeping.ts';
import type { ManagerContext } from '../../shared-context.ts';

/** Changes nothing. */
export type DiscardCheck = (view: VmView, request: DiscardRequest) => Keeping | Promise<Keeping>;

export function createDiscardCheck(
  context: ManagerContext,
  checks: Readonly<Record<DiscardRequest['change'], DiscardCheck>>,
) {
  async function check(vm: string, request: DiscardRequest): Promise<DiscardForecast> {
    const view = await context.dispatcher.find(vm);
    const { keep, whyNot } = await checks[request.change](view, request);
    const keepMs = keep?.keepMs ?? null;
    const fingerprint = [view.vm, keepMs, ...atStake(context, view, request)].join(' ');
    return { keepMs, whyNotKept: whyNot ?? null, fingerprint };
  }
  return context.forwarding.routed('checkDiscard', check);
}

/** The ids of all that the request could discard, since a name may pass to another disk or snapshot. */
function atStake(context: ManagerContext, view: VmView, { change, of, purge }: DiscardRequest) {
  const { disks, snapshots = [] } = view.spec;
  const isWhole = change === 'revert' || change === 'restore' || change === 'remove';
  const named = isWhole ? hardDisks(disks) : disks.filter(({ name }) => name === of);
  const kept = snapshots.filter(({ state }) => state !== 'removing');
  const items = purge ? context.storage.bin.disks().filter((it) => it.view.vm === view.vm) : [];
  const isGuestEnded = change === 'revert' && context.views.running(view) !== null;
  return [
    ...named.map((disk) => dataIdOf(context, view, disk)),
    ...kept.map(({ id }) => id),
    ...items.map(({ item }) => item.mark.id),
    ...(isGuestEnded ? ['guest'] : []),
    ...(savedMemoryOf(view.spec) ? ['memory'] : []),
  ];
}
