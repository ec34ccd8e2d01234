// A daemon that has stalled drops the requests from before: their users may have retried on another host meanwhile.

import { HoldfastError } from '../model/errors.ts';
import type { HostContext } from './context/host.ts';

export function assertAwakeSince({ self, ha }: HostContext, atMs: number): void {
  if (!ha.hasStalledSince(atMs)) return;
  throw new HoldfastError('unreachable', `${self} was stalled; try again`);
}

/** For the request of another host, which may have been queued during a stall. */
export function assertRequestIsFresh({ self, ha, clock }: HostContext): void {
  if (!ha.hasStalledSince(clock.now())) return;
  throw new HoldfastError('unreachable', `The daemon of ${self} was stalled; try again`);
}
