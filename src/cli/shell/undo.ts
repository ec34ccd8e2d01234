// Tells the user how to undo a removal, a restore or a revert, and what a question before it may promise.

import { ApiError } from '../../api/client/errors.ts';
import type { DiscardForecast, DiscardRequest, Removal } from '../../schema/vm/recycle-bin.ts';
import type { Session } from './session.ts';
import { timeText } from './texts.ts';

export function tellUndo(session: Session, { binItem, whyNotKept }: Partial<Removal>): void {
  if (binItem)
    session.tell(
      `To undo this until ${timeText(binItem.expiresAt)}: holdfast bin restore ${binItem.id}`,
    );
  else if (whyNotKept) session.tell(`This cannot be undone, because ${whyNotKept}.`);
}

/** For the JSON output of a command. */
export const binItemId = ({ binItem }: Partial<Removal>) => binItem && { binItem: binItem.id };

/** Rejects with the refusal that the request would get, so that the user is not asked in vain. */
export function forecastOf(
  session: Session,
  vm: string,
  query: { change: DiscardRequest['change']; of?: string; purge: boolean | undefined },
): Promise<DiscardForecast> {
  return session.call('GET /v1/vms/:vm/check', { vm, query }).catch((error: unknown) => {
    // A host of release 0.8.0 cannot tell, so the question promises no undo.
    if (error instanceof ApiError && error.code === 'unknown-route')
      return { keepMs: null, whyNotKept: null };
    throw error;
  });
}
