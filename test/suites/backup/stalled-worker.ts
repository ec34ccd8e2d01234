// Holds a backup in its middle, which otherwise may be over between two polls.

import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RealCluster } from '../../e2e/support/real-cluster.ts';

const patienceMs = 120_000;

/** A socket beside its standard streams and its channel to the daemon shows that it has connected to the capture. */
function isReading(pid: string): boolean {
  try {
    if (!readFileSync(`/proc/${pid}/cmdline`).includes('backup-worker')) return false;
    const descriptors = readdirSync(`/proc/${pid}/fd`).filter((fd) => Number(fd) > 2);
    const files = descriptors.map((fd) => readlinkSync(`/proc/${pid}/fd/${fd}`));
    return files.filter((file) => file.startsWith('socket:')).length > 1;
  } catch {
    return false; // it has exited, or closed a file
  }
}

/** Sends SIGSTOP to the host's backup worker as soon as that reads a disk, and returns its process id. */
export async function stallWorker(cluster: RealCluster, host: string): Promise<number> {
  const daemon = cluster.daemons.get(host)?.pid;
  for (
    const sinceMs = performance.now();
    performance.now() - sinceMs < patienceMs;
    await sleep(2)
  ) {
    const children = readFileSync(`/proc/${daemon}/task/${daemon}/children`, 'utf8');
    const pid = children.trim().split(' ').find(isReading);
    if (pid === undefined) continue;
    process.kill(Number(pid), 'SIGSTOP');
    return Number(pid);
  }
  throw new Error(`No backup worker of ${host} has read a disk`);
}
