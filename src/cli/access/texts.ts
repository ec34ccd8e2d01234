// Words that the commands for users, tokens and remote access share.

import type { Io } from '../shell/io.ts';

/** `text`, and a warning if some host has not saved the change. */
export function changeText(
  io: Io,
  text: string,
  { pendingOn }: { readonly pendingOn: readonly string[] },
): string {
  if (pendingOn.length === 0) return `${text}\n`;
  const warning = io.style('yellow', `Not yet in effect on ${pendingOn.join(', ')}.`);
  return `${text}\n${warning} A host gets the change when it is reached again.\n`;
}
