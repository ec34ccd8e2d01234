// How late the daemons' heartbeats arrive.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export const heartbeatIntervalMs = 500;
/** For the daemons' NODE_OPTIONS. */
export const recordHeartbeats = `--require "${import.meta.dirname}/record-heartbeats.cjs"`;

/** For each heartbeat that the host in `folder` has received: when, and how much later than an interval after the last. */
export function heartbeatsIn(folder: string): { at: number; lateMs: number }[] {
  const lines = readFileSync(join(folder, 'heartbeats.txt'), 'utf8').split('\n');
  const lastAt = new Map<string, number>();
  return lines.slice(0, -1).flatMap((line) => {
    const [time, sender = ''] = line.split(' ');
    const [at, before] = [Number(time), lastAt.get(sender)];
    lastAt.set(sender, at);
    return before === undefined ? [] : { at, lateMs: at - before - heartbeatIntervalMs };
  });
}
