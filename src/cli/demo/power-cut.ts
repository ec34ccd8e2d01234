// Cuts a host's power, as far as that is possible for a part of a machine: all its processes end by SIGKILL, without a
// word to anybody. The daemon is frozen first, so that it can neither notice nor tell others that its guests end.

import { signal } from '../../lab/infra/processes.ts';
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
  return { at, killed: killed.size };
}
