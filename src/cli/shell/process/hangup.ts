// Node restores the terminal's settings when it exits, and aborts with a failed assertion if the terminal is gone. A
// command that handles SIGHUP therefore cleans up first, and then lets the signal end the process.

import { isatty } from 'node:tty';

/** Returns the function to call after cleaning up, when SIGHUP is no longer handled; null without a terminal. */
export function watchHangup(): (() => void) | null {
  const terminals = [0, 1, 2].filter((descriptor) => isatty(descriptor));
  if (terminals.length === 0) return null;
  return () => {
    if (terminals.some((descriptor) => !isatty(descriptor))) process.kill(process.pid, 'SIGHUP');
  };
}
