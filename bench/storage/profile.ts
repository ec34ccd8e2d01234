// The option --profile of the disk parts.

import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { type Process, start } from '../harness/processes.ts';
import { options } from './options.ts';

/** Records the system's processes with perf(1), which sees all threads and the kernel. */
export async function profiled<T>(
  title: string,
  { processes }: { readonly processes: Process[] },
  work: () => Promise<T>,
): Promise<T> {
  if (options.profile === undefined) return work();
  mkdirSync(options.profile, { recursive: true });
  const file = path.join(options.profile, title.replaceAll(/[ ,]+/g, '-'));
  const pids = processes.map(({ pid }) => pid).join(',');
  const args = ['record', '-g', '-F', '2000', '-p', pids, '-o', `${file}.data`];
  const perf = start(['perf', ...args], `${file}.log`);
  const exited = once(perf, 'exit');
  const result = await work().finally(() => perf.kill('SIGINT'));
  await exited;
  return result;
}
