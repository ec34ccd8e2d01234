// Reads what a guest's process uses of its host from /proc (proc(5)).

import { readFile } from 'node:fs/promises';
import type { GuestUsage } from '../../ports/migration.ts';

/** USER_HZ is 100, and a page has 4 KiB, on every x86 kernel. */
const tickMs = 10;
const pageBytes = 4096;

/** Null if the process is gone. */
export async function processUsage(pid: number): Promise<GuestUsage | null> {
  const stat = await readFile(`/proc/${pid}/stat`, 'latin1').catch(() => null);
  if (stat === null) return null;
  // The second field is the name, in brackets, and may contain anything.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const field = (number: number): number => Number(fields[number - 3]);
  return { cpuMs: (field(14) + field(15)) * tickMs, residentBytes: field(24) * pageBytes };
}
