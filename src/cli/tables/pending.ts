// The notes under a change of settings: that it has not reached every host, and its warnings.

import { type Saved, unsavedText } from '../../model/text/unsaved-text.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';

/** Prints the reply to a change: as `text`, and the note. */
export function printSaved<Reply extends Saved>(
  session: Session,
  reply: Reply,
  text: string,
): void {
  session.print(reply, () => changeText(session.io, text, reply));
}

/** `text`, and a warning if some host has not saved the change. */
export function changeText(io: Io, text: string, saved: Saved): string {
  return `${text}\n${pendingText(io, saved)}`;
}

export function pendingText(io: Io, saved: Saved): string {
  const [what, effect] = unsavedText(saved) ?? [];
  return what === undefined ? '' : `${io.style('yellow', what)} ${effect}\n`;
}

/** Prints the warnings of a reply on standard error. */
export function warnOf(
  { io }: Session,
  { warning, warnings = [] }: { readonly warning?: string; readonly warnings?: readonly string[] },
): void {
  for (const text of warning === undefined ? warnings : [warning]) io.err(`Warning: ${text}\n`);
}
