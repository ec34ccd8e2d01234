// How long `disk resize` takes to grow an empty 1 TiB disk to 2 TiB, with its VM off and under a QEMU guest. The time is
// that of the whole command. Three real daemons on loopback.
//
//   make bench-resize ARGS="[--repetitions 3]"

import { parseArgs } from 'node:util';
import { startDaemons } from './harness/daemons.ts';
import { endAll, makeFolder } from './harness/processes.ts';
import { median } from './harness/statistics.ts';

const { values } = parseArgs({ options: { repetitions: { type: 'string', default: '3' } } });
const at = makeFolder();
const settings = { capacity: { overcommitRatio: 100_000 } };
const { holdfast, removeVm } = await startDaemons(at(), '127.0.78', settings);

async function measure(isRunning: boolean) {
  await holdfast('vm', 'create', 'vm', '--memory', '96MiB', '--disk', '1TiB');
  if (isRunning) await holdfast('vm', 'start', 'vm');
  const begunMs = performance.now();
  const task = JSON.parse(await holdfast('-o', 'json', 'disk', 'resize', 'vm', 'disk0', '2TiB'));
  const ms = performance.now() - begunMs;
  if (task.result.sizeBytes !== 2 ** 41 || task.result.needsRestart) {
    throw new Error(`the disk has not grown: ${JSON.stringify(task)}`);
  }
  if (isRunning) await holdfast('vm', 'stop', 'vm', '--force');
  await removeVm('vm');
  return { ms, taskMs: task.endedAt - task.startedAt };
}

for (const isRunning of [false, true]) {
  const runs: { ms: number; taskMs: number }[] = [];
  while (runs.length < Number(values.repetitions)) runs.push(await measure(isRunning));
  const seconds = (key: 'ms' | 'taskMs') => runs.map((one) => one[key] / 1000);
  console.log(
    `1 TiB to 2 TiB, VM ${isRunning ? 'running' : 'off'}: ${median(seconds('ms')).toFixed(2)} s, ` +
      `at most ${Math.max(...seconds('ms')).toFixed(2)} s (goal: 10 s); ` +
      `the task alone ${median(seconds('taskMs')).toFixed(2)} s`,
  );
}
await endAll();
