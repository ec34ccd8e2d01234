// Tells a client, before it asks its user, whether a request that discards data would be refused, and what the recycle bin would
// keep. Each kind of request has its check beside its own code, and runs that check itself.

import type { DiscardForecast, DiscardRequest } from '../../../schema/vm/recycle-bin.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { Keeping } from '../../services/vm/keeping.ts';
import type { ManagerContext } from '../../shared-context.ts';

/** Changes nothing. */
export type DiscardCheck = (view: VmView, request: DiscardRequest) => Keeping | Promise<Keeping>;

export function createDiscardCheck(
  { forwarding, dispatcher }: ManagerContext,
  checks: Readonly<Record<DiscardRequest['change'], DiscardCheck>>,
) {
  async function check(vm: string, request: DiscardRequest): Promise<DiscardForecast> {
    const { keep, whyNot } = await checks[request.change](await dispatcher.find(vm), request);
    return { keepMs: keep?.keepMs ?? null, whyNotKept: whyNot ?? null };
  }
  return forwarding.routed('checkDiscard', check);
}
