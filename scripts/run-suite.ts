// `make test-NAME`: makes what a suite of the table (tiers/table.ts) needs, and runs the suite.
//
// Usage: run-suite.ts NAME [VITEST-ARGUMENT...]

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { suites, usualNeeds } from './tiers/table.ts';

const [name = '', ...args] = process.argv.slice(2);
const runnable = suites.filter(({ limitMinutes, projects }) => limitMinutes ?? projects);
const suite = runnable.find((one) => one.name === name);
if (suite === undefined) {
  const names = ['long', ...runnable.map((one) => one.name)];
  console.error(`SUITE must be one of: ${names.sort().join(' ')}`);
  process.exit(2);
}

/** Exits if the command fails. After a signal, waits while the command cleans up. */
async function run([program = '', ...rest]: readonly string[], env = process.env): Promise<void> {
  const child = spawn(program, rest, { env, stdio: 'inherit' });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(signal, () => child.kill(signal));
  const [status] = (await once(child, 'exit')) as [number | null];
  if (status !== 0) process.exit(status ?? 1);
}

const {
  needs = usualNeeds,
  projects = [name],
  options = ['--disableConsoleIntercept'],
  files = [],
} = suite;
await run([
  'make',
  '--no-print-directory',
  '--silent',
  ...(typeof needs === 'function' ? needs(args) : needs),
]);
await run(
  [
    process.execPath,
    'scripts/sandbox.mjs',
    ...(suite.hasOwnNetwork ? ['scripts/own-network.sh'] : []),
    process.execPath,
    'node_modules/vitest/vitest.mjs',
    'run',
    ...options,
    ...projects.map((project) => `--project=${project}`),
    ...(args.length > 0 ? args : files),
  ],
  { SLOWDOWN: '5', ...suite.env, ...process.env },
);
