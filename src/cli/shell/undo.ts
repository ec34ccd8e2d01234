// Tells the user how to undo a removal, a restore or a revert, and what a question before it may promise.

import { ApiError } from '../../api/client/errors.ts';
import { HoldfastError } from '../../model/errors.ts';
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

/** The refusal of an answer to a question that is no longer true. */
export function outdatedQuestion(): HoldfastError {
  const text = 'What the command would discard has changed while the question was open';
  return new HoldfastError('conflict', text, { hint: 'Nothing was changed. Run it again.' });
}

/** Runs `ask` between two checks of the request. The first rejects with the refusal that the request would get, so that the
 * user is not asked in vain, and the second if the answer no longer covers what would be discarded. */
export async function confirmDiscard(
  session: Session,
  vm: string,
  query: Pick<DiscardRequest, 'change'> & {
    of?: string;
    purge: boolean | undefined;
    lost?: boolean | undefined;
  },
  ask: (forecast: DiscardForecast) => Promise<void>,
): Promise<void> {
  const check = () =>
    session.call('GET /v1/vms/:vm/check', { vm, query }).catch((error: unknown) => {
      // A host of release 0.8.0 cannot tell, so the question promises no undo.
      if (error instanceof ApiError && error.code === 'unknown-route')
        return { keepMs: null, whyNotKept: null, fingerprint: '' };
      throw error;
    });
  const forecast = await check();
  await ask(forecast);
  if ((await check()).fingerprint !== forecast.fingerprint) throw outdatedQuestion();
}
