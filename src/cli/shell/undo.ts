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

/** The fingerprint of what the user has agreed to discard, to send with the request. Empty if nobody was asked. */
export type Agreed = { readonly fingerprint?: string };

/** Runs `ask` after a check of the request, which rejects with the refusal that the request would get. So the user is not
 * asked in vain. */
export async function confirmDiscard(
  session: Session,
  vm: string,
  query: Pick<DiscardRequest, 'change'> & {
    of?: string;
    purge: boolean | undefined;
    lost?: boolean | undefined;
  },
  ask: (forecast: DiscardForecast) => Promise<void>,
): Promise<Agreed> {
  const forecast = await session
    .call('GET /v1/vms/:vm/check', { vm, query })
    .catch((error: unknown) => {
      if (error instanceof ApiError && error.code === 'unknown-route') return null;
      throw error;
    });
  // A host of release 0.8.0 cannot tell, so the question promises no undo.
  await ask(forecast ?? { keepMs: null, whyNotKept: null, fingerprint: '' });
  return forecast === null ? {} : { fingerprint: forecast.fingerprint };
}
