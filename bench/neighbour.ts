// Measures what an I/O limit on a greedy guest does for its neighbour: the neighbour's latency alone, beside the greedy guest,
// and beside it under a limit. Both are QEMU guests on one host of a lab, with replicas on the same hosts. It judges nothing.
//
// Usage: make bench-neighbour ARGS="[--seconds 10] [--repetitions 3] [--bandwidth 5MiB]"

import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { addLoadImages, createVm, holdfast, inLab } from './harness/lab.ts';
import { percentile, sum } from './harness/statistics.ts';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '10' },
    repetitions: { type: 'string', default: '3' },
    bandwidth: { type: 'string', default: '5MiB' },
  },
});
const [seconds, repetitions] = [Number(values.seconds), Number(values.repetitions)];
const greedyWriteMiB = 0.125;
/** For the queue of the previous phase to drain, and for a line that spans two phases. */
const settleMs = 2000;

class Phase {
  readonly latenciesMs: number[] = [];
  greedyWrites = 0;
}

function report(name: string, { latenciesMs, greedyWrites }: Phase, alone: Phase): void {
  const [p50, p99] = [percentile(latenciesMs, 0.5), percentile(latenciesMs, 0.99)];
  const ratio = p99 / percentile(alone.latenciesMs, 0.99);
  const speed = (greedyWrites * greedyWriteMiB) / (seconds * repetitions);
  console.log(
    `  ${name}: median ${p50.toFixed(1)} ms, p99 ${p99.toFixed(1)} ms (${ratio.toFixed(2)} times), of ${latenciesMs.length}; the greedy guest wrote ${speed.toFixed(1)} MiB/s`,
  );
}

await inLab({}, async (cluster) => {
  await addLoadImages(cluster);
  const neighbour = await createVm(cluster, 'neighbour', '--boot=neighbour', '--disk=256MiB');
  const greedy = await createVm(cluster, 'greedy', '--boot=greedy', '--disk=256MiB');
  const record = async (phase: Phase) => {
    await sleep(settleMs);
    const [ofNeighbour, ofGreedy] = [neighbour.reports().length, greedy.reports().length];
    await sleep(seconds * 1000);
    for (const line of neighbour.reports().slice(ofNeighbour)) {
      phase.latenciesMs.push(...line.split(' ').map((us) => Number(us) / 1000));
    }
    phase.greedyWrites += sum(greedy.reports().slice(ofGreedy).map(Number));
  };
  const [alone, unlimited, limited] = [new Phase(), new Phase(), new Phase()];
  await neighbour.start();
  for (let round = 0; round < repetitions; round += 1) {
    await record(alone);
    await holdfast(cluster, 'disk', 'set', 'greedy/disk0', '--bandwidth', 'none');
    await greedy.start();
    await record(unlimited);
    await holdfast(cluster, 'disk', 'set', 'greedy/disk0', '--bandwidth', values.bandwidth);
    await record(limited);
    await greedy.stop();
  }
  console.log(
    "The neighbour's flushed 4 KiB writes (goal: under a limit, p99 within twice that alone)",
  );
  report('alone', alone, alone);
  report('no limit', unlimited, alone);
  report(`limit of ${values.bandwidth}/s`, limited, alone);
});
