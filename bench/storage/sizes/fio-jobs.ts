// The jobs that fio runs on every system at real sizes.

import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import path from 'node:path';
import { readOrNull } from '../../../src/lab/infra/processes.ts';
import { run } from '../../../src/lab/program.ts';
import { end, start } from '../../harness/processes.ts';
import { type Figures, Samples } from '../../harness/statistics.ts';
import { fioFigures } from '../fio.ts';
import { newFolder } from '../options.ts';
import type { Store } from './store.ts';

type Target = Pick<Store, 'fio' | 'countsClient'>;

/** The start of a command that runs fio on an NBD server. */
export const fioOnSocket = (socket: string): string[] => [
  ...['fio', '--name=bench', '--ioengine=nbd', `--uri=nbd+unix:///?socket=${socket}`],
];

/** Random offsets that no earlier job had. All jobs that are given the result have the same ones. */
export const freshOffsets = (): string[] => [
  // Without this, fio 3.33 ignores the seed.
  '--randrepeat=0',
  `--randseed=${randomInt(1, 2 ** 31)}`,
  '--norandommap',
];

export const lasting = (ms: number): string[] => ['--time_based', `--runtime=${ms}ms`];

export const fill = ['--rw=write', '--bs=1m', '--iodepth=4', '--end_fsync=1'];
export const smallWrites = ['--rw=randwrite', '--bs=4k', '--iodepth=16', '--end_fsync=1'];
export const flushedWrites = [...smallWrites, '--fsync=16'];
export const smallReads = ['--rw=randread', '--bs=4k', '--iodepth=16'];

export async function runFio({ fio, countsClient }: Target, ...job: string[][]): Promise<Figures> {
  const args = job.flat();
  const output = await run([...fio, ...args, '--output-format=json']);
  const figures = fioFigures(output, {
    write: !args.some((arg) => /^--rw=(rand)?read$/.test(arg)),
  });
  return countsClient ? figures : { ...figures, clientCpuUs: 0 };
}

/** Runs the job on each of the targets at once, in one process. The figures are their sum. */
export function runFioOnAll(targets: readonly Target[], ...job: string[][]): Promise<Figures> {
  const ownFrom = (fio: string[]): number => fio.indexOf('fio') + 1;
  const first = targets[0]?.fio ?? [];
  const fio = [...first.slice(0, ownFrom(first)), '--thread', '--group_reporting', ...job.flat()];
  return runFio({ fio }, ...targets.map((one) => one.fio.slice(ownFrom(one.fio))));
}

/** Runs a job for as long as `work` takes. `load` has the figures of the job's writes. */
export async function beside<Result>(
  { fio }: Target,
  job: string[],
  work: () => Promise<Result>,
): Promise<{ readonly result: Result; readonly load: () => Figures }> {
  const log = path.join(newFolder('fio'), 'load.log');
  rmSync(log, { force: true });
  const args = ['--thread', '--output-format=json', ...job, ...lasting(3_600_000)];
  const child = start([...fio, ...args], log);
  try {
    const result = await work();
    child.exited.throwIfAborted();
    return { result, load: () => fioFigures(readOrNull(log) ?? '', { write: true }) };
  } finally {
    await end(child);
  }
}

/** Writes 4 KiB and flushes, one after the other, as a database commits. fio reports the latencies of writes and of
 * flushes apart, so the time of a pair is taken from its log: from one write to the next. */
export async function commits(
  { fio }: Target,
  job: string[],
  until?: AbortSignal,
): Promise<Figures> {
  const log = path.join(newFolder('fio'), 'requests');
  rmSync(log, { force: true });
  const args = ['--rw=randwrite', '--bs=4k', '--iodepth=1', '--fsync=1', `--write_iolog=${log}`];
  const child = start([...fio, ...args, '--thread', ...job], `${log}.log`);
  until?.addEventListener('abort', () => child.kill('SIGINT'));
  const [status] = await once(child, 'exit');
  if (status !== 0 && !until?.aborted) throw child.exited.reason;
  // A job that is ended before it begins has no log, and its figures are NaN.
  const lines = (readOrNull(log) ?? '').matchAll(/^(\d+) \S+ write /gm);
  const timesMs = [...lines].map(([, us]) => Number(us) / 1000);
  const samples = new Samples();
  for (const [index, atMs] of timesMs.slice(1).entries())
    samples.add(atMs - Number(timesMs[index]));
  return samples.figures(Number(timesMs.at(-1)) - Number(timesMs[0]));
}
