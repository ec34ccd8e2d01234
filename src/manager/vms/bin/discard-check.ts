// Tells a client, before it asks its user, whether a request that discards data would be refused, and what the recycle bin would
// keep. Each kind of request has its check beside its own code, and runs that check itself.

import type { DiscardForecast, DiscardRequest } from '../../../schema/vm/recycle-bin.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { fingerprintOf } from '../../services/vm/fingerprint.ts';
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
    const fingerprint = fingerprintOf(context, view, { ...request, keep });
    return { keepMs: keep?.keepMs ?? null, whyNotKept: whyNot ?? null, fingerprint };
  }
  return context.forwarding.routed('checkDiscard', check);
}
