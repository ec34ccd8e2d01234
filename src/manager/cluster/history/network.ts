// Asks other hosts for their history, and says why one gave no answer.

import type { HostId } from '../../../model/ids.ts';
import { AnyNetwork } from '../../../peer/any-network.ts';
import type { HistoryGapReply } from '../../../schema/monitoring/history.ts';
import { historyLimits } from './limits.ts';
import type { HistoryMessages } from './messages.ts';

export class HistoryNetwork extends AnyNetwork<HistoryMessages> {
  async query<Name extends keyof HistoryMessages>(
    host: HostId,
    type: Name,
    body: HistoryMessages[Name]['request'],
  ) {
    return this.ask(host, type, body, historyLimits.requestTimeoutMs);
  }
}

/** The gap that a failed request leaves, before copies are considered. */
export function gapAfter(host: HostId): HistoryGapReply {
  return {
    host,
    copiesOn: [],
    copiedUntil: null,
    reason: 'unreachable',
    text: `${host} does not answer.`,
  };
}
