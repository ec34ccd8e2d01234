// Gives the daemon precedence over its guests for memory and CPU: a host whose daemon is killed or starved loses its
// leases, and with them all its VMs. Each guard takes the precedence from its guest again (native/guard/guard.c).
// Both steps need a privilege, and the daemon runs without them too.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { getPriority, setPriority } from 'node:os';
import type { Log } from '../ports/log.ts';

/** The OOM killer takes every ordinary process first, but can still take a daemon that leaks. */
const oomScore = -900;
const oomScoreFile = '/proc/self/oom_score_adj';
/** Three times the weight of a vCPU. */
const nice = -5;

function avoidOomKiller(): void {
  if (Number(readFileSync(oomScoreFile, 'latin1')) > oomScore)
    writeFileSync(oomScoreFile, `${oomScore}`);
}

/** Each thread has a nice value of its own, and new threads inherit it. */
function raisePriority(): void {
  if (getPriority() !== 0) return; // the operator has chosen one
  setPriority(nice);
  for (const thread of readdirSync('/proc/self/task')) setPriority(Number(thread), nice);
}

/** `hasVcpus` is false on a host that runs no QEMU. */
export function takePrecedence(hasVcpus: boolean, log: Log): void {
  const attempt = (step: () => void, against: string): void => {
    try {
      step();
    } catch (error) {
      log.info(`the daemon is not protected from ${against}`, { error: String(error) });
    }
  };
  attempt(avoidOomKiller, 'the OOM killer');
  if (hasVcpus) attempt(raisePriority, 'busy vCPUs');
}
