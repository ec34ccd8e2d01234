// The note under a change of settings that has not reached every host.

import type { Io } from '../shell/io.ts';

export function pendingText(io: Io, { pendingOn }: { pendingOn: readonly string[] }): string {
  if (pendingOn.length === 0) return '';
  const hosts = io.style('yellow', `Not yet saved on ${pendingOn.join(', ')}.`);
  return `${hosts} A host gets the change when it is reached again.\n`;
}
