// Cgroups that count the CPU time of tests. Daemons are killed and guests outlive them, so no parent process sees all of it.

import { mkdirSync, readdirSync, readFileSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Returns the path of a new cgroup below this process's own, or null if none can be made.
 * @param {string} name
 */
export function makeCgroup(name) {
  try {
    const mount = /^\S+ (\S+) cgroup2 /m.exec(readFileSync('/proc/self/mounts', 'utf8'))?.[1];
    const own = /^0::(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
    if (mount === undefined || own === undefined) return null;
    const path = join(mount, own, name);
    mkdirSync(path);
    return path;
  } catch {
    return null;
  }
}

/** @param {string} path */
export function removeCgroup(path) {
  for (const entry of readdirSync(path, { withFileTypes: true })) {
    if (entry.isDirectory()) removeCgroup(join(path, entry.name));
  }
  try {
    rmdirSync(path);
  } catch {
    // It holds a process that could not be killed, which is reported.
  }
}

const ticksPerSecond = 100;

/**
 * Without a cgroup, counts this process and the children that it has waited for.
 * @param {string | null} cgroup
 */
export function usedCpuSeconds(cgroup) {
  if (cgroup !== null) {
    return Number(/usage_usec (\d+)/.exec(readFileSync(`${cgroup}/cpu.stat`, 'utf8'))?.[1]) / 1e6;
  }
  const stat = readFileSync('/proc/self/stat', 'utf8');
  const ticks = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return ticks.slice(11, 15).reduce((sum, one) => sum + Number(one), 0) / ticksPerSecond;
}
