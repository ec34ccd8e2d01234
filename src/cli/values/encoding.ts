// Refuses a command line that is not UTF-8. Node has already replaced its invalid bytes with U+FFFD, which would then
// be stored in a path or a value.

import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { UsageError } from '../shell/failure.ts';

export function assertUtf8(args: readonly string[]): void {
  const garbled = args.find((arg) => arg.includes('\ufffd'));
  // The user may have typed that very character.
  if (garbled === undefined || isUtf8(readFileSync('/proc/self/cmdline'))) return;
  throw new UsageError(
    `The argument "${garbled}" is not UTF-8.`,
    'Use a UTF-8 locale, or rename the file.',
  );
}
