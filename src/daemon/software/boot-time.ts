// When this machine booted, by the present setting of its wall clock.

import { readFile } from 'node:fs/promises';
import { uptime } from 'node:os';

/** USER_HZ, which is the same on every Linux. */
const ticksPerSecond = 100;

/** The start of process 1, because a container's uptime is that of the machine around it. */
export async function bootedAtMs(): Promise<number> {
  const init = await readFile('/proc/1/stat', 'latin1').catch(() => '');
  const startTicks = Number(init.slice(init.lastIndexOf(')') + 2).split(' ')[19] ?? 0);
  return Date.now() - 1000 * (uptime() - startTicks / ticksPerSecond);
}
