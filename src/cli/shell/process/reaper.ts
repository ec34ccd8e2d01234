// Cleans up if this process is killed. A detached shell waits for a line on a pipe; if the pipe closes without one, the
// shell runs the clean-up command.

import { spawn } from 'node:child_process';
import { once } from 'node:events';

export interface Reaper {
  /** Ends the reaper, because nothing is left to clean up, or everything is to stay. */
  dismiss(): Promise<void>;
}

/** `cleanUp` is the clean-up command: arguments for `program`. */
export function startReaper(program: string, cleanUp: readonly string[]): Reaper {
  const child = spawn(
    '/bin/sh',
    ['-c', 'read -r word || exec "$@"', 'holdfast-reaper', process.execPath, program, ...cleanUp],
    { detached: true, stdio: ['pipe', 'ignore', 'ignore'] },
  );
  const gone = once(child, 'exit').catch(() => undefined);
  child.stdin.on('error', () => undefined);
  child.unref();
  return {
    async dismiss() {
      child.ref(); // now it is waited for, even if nothing else keeps this process alive
      child.stdin.end('done\n');
      await gone;
    },
  };
}
