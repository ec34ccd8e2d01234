// Runs before each test file, and records the CPU time of the file and of all that it starts (see scripts/cpu-times.ts).
//
// Daemons are killed and guests outlive them, so only a cgroup sees all of that time. scripts/sandbox.mjs provides one
// if it may. Without it, the time of a process counts only if the worker has waited for it.

import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { afterAll } from 'vitest';
import { usedCpuSeconds } from '../../scripts/cgroup.mjs';

const parent = process.env['HOLDFAST_TEST_CGROUP'];
const cgroup = `${parent}/${process.pid}`;

const usedSeconds = (): number => usedCpuSeconds(parent === undefined ? null : cgroup);

let startUpSeconds = 0;
if (parent !== undefined && !existsSync(cgroup)) {
  mkdirSync(cgroup);
  writeFileSync(`${cgroup}/cgroup.procs`, String(process.pid));
  const { user, system } = process.cpuUsage();
  startUpSeconds = (user + system) / 1e6;
}
const beforeSeconds = usedSeconds() - startUpSeconds;

// oxlint-disable-next-line no-empty-pattern -- Vitest reads the fixtures from this pattern.
afterAll(({}, file) => {
  Object.assign(file.meta, { cpuSeconds: usedSeconds() - beforeSeconds });
});
