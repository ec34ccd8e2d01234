// How long `disk resize` takes to grow an empty 1 TiB disk to 2 TiB, with its VM off and under a QEMU guest. The time is
// that of the whole command. Three real daemons on loopback.
//
//   node bench/resize.mjs [--repetitions 3]

import { rmSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { daemonsIn } from './storage/daemons.mjs';
import { endAll, makeFolder, waitFor } from './storage/processes.mjs';
import { median } from './storage/samples.mjs';

const { values } = parseArgs({ options: { repetitions: { type: 'string', default: '3' } } });
const folder = makeFolder();
const { holdfast, startAll } = daemonsIn(folder);
/** A guest outlives its daemon. */
const stopGuest = () => holdfast('vm', 'stop', 'vm', '--force').catch(() => undefined);

async function measure(isRunning) {
  await holdfast('vm', 'create', 'vm', '--memory', '96MiB', '--disk', '1TiB');
  if (isRunning) await holdfast('vm', 'start', 'vm');
  const begunMs = performance.now();
  const task = JSON.parse(await holdfast('-o', 'json', 'disk', 'resize', 'vm', 'disk0', '2TiB'));
  const ms = performance.now() - begunMs;
  if (task.result.sizeBytes !== 2 ** 41 || task.result.needsRestart) {
    throw new Error(`the disk has not grown: ${JSON.stringify(task)}`);
  }
  await stopGuest();
  await waitFor('the VM is removed', () => holdfast('vm', 'remove', 'vm').catch(() => false));
  return { ms, taskMs: task.endedAt - task.startedAt };
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.once(
    signal,
    () =>
      void stopGuest()
        .then(endAll)
        .finally(() => process.exit(130)),
  );
}
try {
  const configure = (text) => `${text}\ncapacity: {overcommitRatio: 100000}\n`;
  await startAll({ network: '127.0.78', configure });
  for (const isRunning of [false, true]) {
    const runs = [];
    while (runs.length < Number(values.repetitions)) runs.push(await measure(isRunning));
    const seconds = (key) => runs.map((one) => one[key] / 1000);
    console.log(
      `1 TiB to 2 TiB, VM ${isRunning ? 'running' : 'off'}: ${median(seconds('ms')).toFixed(2)} s, ` +
        `at most ${Math.max(...seconds('ms')).toFixed(2)} s (goal: 10 s); ` +
        `the task alone ${median(seconds('taskMs')).toFixed(2)} s`,
    );
  }
} finally {
  await stopGuest();
  await endAll();
  rmSync(folder, { recursive: true, force: true });
}
