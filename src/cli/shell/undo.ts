// Tells the user how to undo a removal, a restore or a revert, and what a question before it may promise.

import { keepTimeText } from '../../model/storage/bin-text.ts';
import type { Removal } from '../../schema/vm/recycle-bin.ts';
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

/** Such as "stays in the recycle bin for 7 days"; null if nothing would be kept. */
export async function stayText(session: Session, purge: boolean | undefined) {
  if (purge) return null;
  // Without an answer, the question promises nothing.
  const setting = await session.call('GET /v1/cluster/recycle-bin').catch(() => null);
  if (setting?.isOn !== true) return null;
  return `stays in the recycle bin for ${keepTimeText(setting.keepMs)}, while there is room`;
}
