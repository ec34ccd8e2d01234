// Preloaded into the lab's daemons. A daemon freezes itself at the probe point that the file `stop-at` in its directory
// names, and renames the file to `stopped-at`.

import { subscribe } from 'node:diagnostics_channel';
import { existsSync, readFileSync, renameSync } from 'node:fs';

subscribe('holdfast:migration', ({ at }) => {
  if (!existsSync('stop-at') || readFileSync('stop-at', 'utf8') !== at) return;
  renameSync('stop-at', 'stopped-at');
  process.kill(process.pid, 'SIGSTOP');
});
