// Simulates a power cut by killing all of a host's processes with SIGKILL. The daemon is stopped first, so that it can
// neither notice nor report that its guests exit.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { signal } from '../../lab/infra/processes.ts';
import { runRecordName } from '../../model/monitoring/crashes.ts';
import { processesBelow } from './processes.ts';

export interface PowerCut {
  /** When the host fell silent, in ms since 1970. */
  readonly at: number;
  readonly killed: number;
}

export function cutPower(hostFolder: string, daemon: number): PowerCut {
  const at = Date.now();
  signal(daemon, 'SIGSTOP');
  const killed = new Set<number>();
  // Repeat until nothing is found any more: a process may just have been forked.
  for (let round = 0; round < 10; round += 1) {
    const found = processesBelow(hostFolder, round === 0 ? daemon : null);
    if (found.length === 0) break;
    for (const pid of found) signal(pid, 'SIGKILL');
    for (const pid of found) killed.add(pid);
  }
  rmSync(join(hostFolder, 'run', runRecordName), { force: true });
  return { at, killed: killed.size };
}
