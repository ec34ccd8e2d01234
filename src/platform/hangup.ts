// SIGHUP makes the daemon reopen its log, as logrotate expects. A daemon whose terminal has gone still ends by it.

import { isatty } from 'node:tty';
import type { ReopenableLog } from './log.ts';

/** Handles the signal for the rest of the process. Returns the function that sets the log. */
export function reopenLogOnHangup(): (log: ReopenableLog) => void {
  const isAtTerminal = isatty(1);
  let current: ReopenableLog | null = null;
  const onHangup = (): void => {
    if (!isAtTerminal || isatty(1)) return current?.reopen();
    process.off('SIGHUP', onHangup).kill(process.pid, 'SIGHUP');
  };
  process.on('SIGHUP', onHangup);
  return (log) => {
    current = log;
  };
}
