// Standby VMs between two labs that share a directory: an update after a change of 1% beside a full restore, a promotion
// beside a start, and the age of a copy whose guest writes 1 MiB/s. Needs root.
//
//   make bench-standby ARGS="[update] [promote] [age] [--mebibytes 4096] [--repetitions 3] [--minutes 10]"

import { randomBytes, randomInt } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { connectDisk } from '../src/backup/worker/nbd-disk.ts';
import type { LabCluster } from '../src/lab/cluster.ts';
import { chunkBytes } from '../src/model/backup/backup.ts';
import { addLoadImages, createVm, holdfast, inLab } from './harness/lab.ts';
import { waitFor } from './harness/processes.ts';
import { median } from './harness/statistics.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    mebibytes: { type: 'string', default: '4096' },
    repetitions: { type: 'string', default: '3' },
    minutes: { type: 'string', default: '10' },
  },
});
const [MiB, repetitions] = [2 ** 20, Number(values.repetitions)];
const sizeBytes = Number(values.mebibytes) * MiB;
const seconds = (ms: number): string => `${(ms / 1000).toFixed(2)} s`;
const command = (site: LabCluster, line: string) => holdfast(site, ...line.split(' '));

async function backUp(site: LabCluster, vm: string): Promise<string> {
  return JSON.parse(await command(site, `-o json backup create ${vm} --to shared`)).id;
}

/** Writes random data to a stopped VM. */
async function write(
  site: LabCluster,
  vm: string,
  offsets: number[],
  bytes: number,
): Promise<void> {
  const [socket, over] = [join(site.lab.folder, 'disk.sock'), new AbortController()];
  async function fill(): Promise<void> {
    const nbd = await connectDisk(
      { name: 'disk0', exportName: 'disk0', socketPath: socket, sizeBytes },
      over.signal,
    );
    for (const offset of offsets) await nbd.write(offset, randomBytes(bytes));
    await nbd.flush();
    nbd.close();
  }
  const onServing = () => void fill().finally(() => over.abort());
  await site.client.serveDisk(
    { vm, disk: 'disk0' },
    { socket },
    { signal: over.signal, onServing },
  );
}

/** The time of the first task of this kind that began after `since`. */
async function taskMs(site: LabCluster, kind: string, since: number): Promise<number> {
  for (; ; await sleep(500)) {
    const { tasks } = await site.client.call('GET /v1/tasks');
    const task = tasks.findLast((one) => one.kind === kind && one.startedAt >= since);
    if (task?.error) throw new Error(task.error.message);
    if (task?.endedAt) return task.endedAt - task.startedAt;
  }
}

async function update(first: LabCluster, second: LabCluster): Promise<void> {
  await createVm(first, 'big', `--disk=${values.mebibytes}MiB`);
  await write(
    first,
    'big',
    Array.from({ length: sizeBytes / MiB }, (_, at) => at * MiB),
    MiB,
  );
  await command(
    second,
    `backup restore ${await backUp(first, 'big')} --from shared --as restored --identity new`,
  );
  const restoreMs = await taskMs(second, 'backup.restore', 0);
  await command(second, 'vm remove restored --purge');
  await command(second, 'standby add big --from shared --rpo 1m --keep 1');
  const chunks = sizeBytes / chunkBytes;
  const [pointsMs, tasksMs]: [number[], number[]] = [[], []];
  while (tasksMs.length < repetitions) {
    await write(
      first,
      'big',
      Array.from({ length: chunks / 100 }, () => randomInt(chunks) * chunkBytes),
      chunkBytes,
    );
    const since = Date.now();
    await backUp(first, 'big');
    tasksMs.push(await taskMs(second, 'standby.update', since));
    const { tasks } = await second.client.call('GET /v1/tasks');
    const { snapshots } = (await second.client.vm('big')).spec;
    pointsMs.push(
      Number(snapshots?.at(-1)?.createdAtMs) -
        Number(tasks.find(({ kind }) => kind === 'standby.update')?.startedAt),
    );
  }
  const text = (all: number[]) =>
    `${seconds(median(all))} (${(median(all) / restoreMs).toFixed(3)})`;
  console.log(
    `${values.mebibytes} MiB: restore ${seconds(restoreMs)}. A change of 1% is a recovery point after ${text(pointsMs)} (goal: 0.1),`,
  );
  console.log(`and the oldest point is merged after ${text(tasksMs)}.`);
}

async function promote(first: LabCluster, second: LabCluster): Promise<void> {
  async function untilReady(vm: string, line: string): Promise<number> {
    const begunMs = performance.now();
    const done = command(second, line);
    await waitFor(`${vm} has booted`, async () => (await second.client.vm(vm)).ready, null, 100);
    const ms = performance.now() - begunMs;
    await done;
    await command(second, `vm stop ${vm} --force`);
    await waitFor(`${vm} is off`, async () => !(await second.client.vm(vm)).ready, null, 100);
    return ms;
  }
  for (const size of ['1GiB', '1TiB']) {
    const [promotions, starts]: [number[], number[]] = [[], []];
    while (starts.length < repetitions) {
      const { name } = await createVm(first, `${size}-${starts.length}`, `--disk=${size}`);
      await backUp(first, name);
      await command(second, `standby add ${name} --from shared`);
      promotions.push(await untilReady(name, `standby promote ${name} --force --yes`));
      starts.push(await untilReady(name, `vm start ${name}`));
    }
    const [promotion, start] = [median(promotions), median(starts)];
    console.log(
      `${size}: promotion ${seconds(promotion)}, start ${seconds(start)}: ${(promotion / start).toFixed(2)} (goal: 2)`,
    );
  }
}

async function age(first: LabCluster, second: LabCluster): Promise<void> {
  await Promise.all([first, second].map(addLoadImages));
  const vm = await createVm(first, 'busy', '--disk=1GiB', '--boot=steady');
  await vm.start();
  await backUp(first, 'busy');
  await command(first, 'backup schedule set busy --calendar minutely --to shared --keep-last 10');
  await command(second, 'standby add busy --from shared --rpo 2m');
  const agesMs: number[] = [];
  for (
    const endMs = Date.now() + Number(values.minutes) * 60_000;
    Date.now() < endMs;
    await sleep(500)
  ) {
    agesMs.push(
      (await second.client.call('GET /v1/standbys/:vm', { vm: 'busy' })).ageMs ?? Infinity,
    );
  }
  console.log(
    `In ${values.minutes} min, with ${vm.reports().at(-1)} MiB written: the copy was at most ${seconds(Math.max(...agesMs))} old (goal: 120 s)`,
  );
  await vm.stop();
}

const options = { settings: { capacity: { overcommitRatio: 100_000 } } };
await inLab(options, (first) =>
  inLab(options, async (second) => {
    for (const site of [first, second])
      await command(site, `backup repository add shared ${join(first.lab.folder, 'repository')}`);
    for (const [name, part] of Object.entries({ update, promote, age })) {
      if (positionals.length === 0 || positionals.includes(name)) await part(first, second);
    }
  }),
);
