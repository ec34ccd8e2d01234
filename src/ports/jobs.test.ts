import { beforeEach, expect, it } from 'vitest';
import { SilentLog } from '../../test/support/silent-log.ts';
import { VirtualClock } from '../../test/support/virtual-ports.ts';
import { HoldfastError } from '../model/errors.ts';
import { pause } from './clock.ts';
import { type JobSpec, Jobs } from './jobs.ts';
import type { Work } from './slices.ts';

let clock: VirtualClock;
let jobs: Jobs;
let runs: number[];

beforeEach(() => {
  clock = new VirtualClock();
  jobs = new Jobs({ clock, log: new SilentLog(), vmName: (vm) => (vm === '1' ? 'web' : null) });
  runs = [];
});

function started(spec: Partial<JobSpec> = {}) {
  const startMs = clock.now();
  const run: JobSpec['run'] = (job) => {
    runs.push(clock.now() - startMs);
    return spec.run?.(job);
  };
  return jobs.start('scan', { intervalMs: 1000, ...spec, run });
}

const bug = (): never => {
  throw new TypeError('planted');
};

it('pauses between two runs, and never overlaps them', async () => {
  const job = started({ run: () => pause(clock, 1500) });
  await clock.run(1200);
  job.wake();
  await clock.run(5000);
  expect(runs).toEqual([1000, 3500, 6000]);
});

it('sleeps when idle, but loses no wake that comes during the run', async () => {
  const job = started({ run: () => pause(clock, 500).then(() => 'idle') });
  await clock.run(1200);
  job.wake(200);
  await clock.run(10_000);
  expect(runs).toEqual([1000, 1700]);
});

it('sleeps while it is not wanted, and lets a wake bring a run forward but not postpone it', async () => {
  let isWanted = false;
  const job = started({ isWanted: () => isWanted });
  await clock.run(5000);
  isWanted = true;
  job.wake();
  job.wake(300);
  job.wake(600);
  await clock.run(1000);
  expect(runs).toEqual([5300]);
});

it('backs off after an exception in spite of wakes, and recovers', async () => {
  let isBroken = true;
  const job = started({ run: () => isBroken && bug() });
  await clock.run(8000);
  job.wake(0);
  expect(jobs.failures.failing()).toEqual([
    { job: 'scan', subject: '', error: 'TypeError: planted' },
  ]);
  isBroken = false;
  await clock.run(9000);
  expect(runs).toEqual([1000, 3000, 7000, 15_000, 16_000, 17_000]);
  await clock.run(60_000);
  expect(jobs.failures.failing()).toEqual([]);
});

it('survives an exception in the question whether it is wanted', async () => {
  started({ isWanted: bug });
  await clock.run(61_000);
  expect(runs).toEqual([30_000, 60_000]);
  expect(jobs.failures.failing()).toHaveLength(1);
});

it("fails only one VM's part, although another step for that VM succeeds", async () => {
  started({
    run(job) {
      job.contain('1', () => true);
      void job.contain('1', async () => bug());
    },
  });
  await clock.run(3000);
  expect(runs).toEqual([1000, 2000, 3000]);
  expect(jobs.failures.failing()).toMatchObject([{ subject: 'VM web' }]);
  void jobs.stop();
  await clock.run(600_000);
  expect(jobs.failures.failing()).toEqual([]);
});

it.each([
  ['repository-unusable', 1],
  ['inaccessible', 0],
] as const)('reports the expected error %s %d times, once it has lasted', async (code, count) => {
  started({ mayFail: true, run: () => Promise.reject(new HoldfastError(code, 'away')) });
  await clock.run(290_000);
  expect(jobs.failures.failing()).toEqual([]);
  await clock.run(20_000);
  expect(jobs.failures.failing()).toHaveLength(count);
  expect(jobs.failures.totals.get('scan')).toEqual({ expected: 310, unexpected: 0 });
});

it('takes a bug for unexpected also where errors are expected, and any error elsewhere', () => {
  const job = started();
  const cause = new TypeError('planted');
  for (const error of [cause, new HoldfastError('conflict', 'wrapped', { cause })])
    jobs.failures.note('scan', '', error, true);
  job.contain('', () => {
    throw new HoldfastError('conflict', 'not foreseen');
  });
  expect(jobs.failures.totals.get('scan')).toEqual({ expected: 0, unexpected: 3 });
});

it('starts over without waiting for a run that hangs', async () => {
  const job = started({ run: () => runs.length === 1 && pause(clock, 2500) });
  await clock.run(2000);
  job.start('now');
  await clock.run(3000);
  expect(runs).toEqual([1000, 2000, 3000, 4000, 5000]);
});

it('keeps one job for each key', async () => {
  const ran: string[] = [];
  const wake = jobs.addEach('sweep', (key: string) => ({
    intervalMs: 1000,
    run: () => ran.push(key) && 'idle',
  }));
  for (const key of ['a', 'b', 'a']) wake(key);
  await clock.run(3000);
  wake('a');
  await clock.run(3000);
  expect(ran).toEqual(['a', 'b', 'a']);
});

it('gives a stopped job no further slice or run', async () => {
  const steps: number[] = [];
  function* work(): Work<void> {
    steps.push(1);
    void jobs.stop();
    yield;
    steps.push(2);
  }
  const job = started({ run: (job) => job.inSlices(work()) });
  await clock.run(2000);
  job.start('now');
  await clock.run(2000);
  expect(steps).toEqual([1]);
});
