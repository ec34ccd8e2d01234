// Reads just after a degraded disk is opened on another host, as after a migration or a failover. The disk is thin and
// has three replicas, and h3 is away.

import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { type Child, end, waitFor } from '../../harness/processes.ts';
import { atLeast } from '../goals.ts';
import { longMs, newFolder, otherProgram, repetitions } from '../options.ts';
import { profiled } from '../profile.ts';
import { divided } from '../results.ts';
import { type ServedDisks, startServedDisks } from '../served-disks.ts';
import { triple, withOther } from '../systems.ts';
import {
  fioOnSocket,
  flushedWrites,
  freshOffsets,
  lasting,
  runFio,
  smallReads,
  smallWrites,
} from './fio-jobs.ts';
import { stopHost } from './holdfast-store.ts';
import { addRatio, Series } from './ratios.ts';
import { removeStores, thinBytes } from './stores.ts';

type Served = Awaited<ReturnType<ServedDisks['serve']>>;
const blocks = ['--number_ios=6000'];
const on = ({ socket }: Served) => ({ fio: fioOnSocket(socket) });

export async function benchReopen(): Promise<void> {
  await removeStores();
  const endings = Object.entries({ 'a clean close': close, 'a crash': crash }).map(
    ([name, ending]) => ({
      title: `Reads just after a degraded disk is opened, after ${name}`,
      ending,
      before: new Series(`Reads of a degraded disk before ${name}, per second`),
      after: new Series('The same just after it is opened again'),
      opening: new Series('The time to open it, ms'),
    }),
  );
  const disks = repetitions * endings.length;
  const clusters = new Map<string, ServedDisks>();
  for (const name of withOther(triple)) clusters.set(name, await startDegraded(name, disks));
  for (let disk = 0; disk < disks; disk += 1) {
    const { title, ending, before, after, opening } = endings[
      disk % endings.length
    ] as (typeof endings)[0];
    const [vm, offsets] = [`db${disk}`, freshOffsets()];
    const read = async (served: Served) =>
      (await runFio(on(served), smallReads, offsets, blocks, [`--runtime=${longMs}ms`])).perSecond;
    for (const [name, daemons] of clusters) {
      const first = await daemons.serve(vm, 'h1');
      await runFio(on(first), smallWrites, offsets, blocks);
      // The daemon may be new, and V8 must compile its reads.
      await runFio(on(first), smallReads, offsets, blocks, ['--loops=3']);
      before.add(name, await read(first));
      await ending(daemons, first, vm);
      const processes = daemons.processes.slice(0, 2);
      const second = await profiled(`${title} ${name}`, { processes }, async () => {
        const { served, ms } = await reopen(daemons, vm);
        opening.add(name, ms);
        after.add(name, await read(served));
        return served;
      });
      await second.close();
      await daemons.removeVm(vm);
    }
  }
  for (const { processes, folder } of clusters.values()) {
    await Promise.all(processes.map(end));
    rmSync(folder, { recursive: true });
  }
  for (const { title, before, after, opening } of endings) {
    for (const series of [before, after, opening]) series.print();
    const ratiosOf = (system: string) => divided(after.of(system), before.of(system));
    addRatio(title, 'the reads before', triple, ratiosOf, atLeast(0.8));
  }
}

async function startDegraded(name: string, disks: number): Promise<ServedDisks> {
  const daemons = await (name === triple
    ? startServedDisks(newFolder('reopen', 'own'))
    : startServedDisks(newFolder('reopen', 'other'), otherProgram));
  for (let disk = 0; disk < disks; disk += 1) await daemons.create(`db${disk}`, thinBytes, 3);
  // h2 becomes the writer later, and V8 must have compiled its data path by then.
  await daemons.create('warm', 2 ** 26, 3);
  const warm = await daemons.serve('warm', 'h2');
  for (const job of [smallWrites, smallReads]) await runFio(on(warm), job, lasting(1500));
  await warm.close();
  await daemons.removeVm('warm');
  await stopHost(daemons, 'h3');
  return daemons;
}

const close = (_daemons: ServedDisks, served: Served): Promise<void> => served.close();

/** Kills the writer's daemon while a guest writes. The daemon is started again, because h2 alone has no quorum. */
async function crash(daemons: ServedDisks, served: Served, vm: string): Promise<void> {
  const guest = runFio(on(served), flushedWrites, freshOffsets(), lasting(60_000)).catch(
    () => null,
  );
  if (await Promise.race([guest.then(() => true), setTimeout(1500, false)]))
    throw new Error('fio ended before the crash');
  const writer = daemons.processes[0] as Child;
  writer.kill('SIGKILL');
  await Promise.all([once(writer, 'exit'), guest, served.close()]);
  const isAccessible = async () =>
    (await daemons.client.call('GET /v1/objects/:object', { object: `${vm}/disk0` })).accessible
      .accessible;
  await waitFor('h1 is back', isAccessible, daemons.startHost('h1'), 100);
}

/** The lock of a writer that has crashed must expire first. `ms` is the time of the attempt that succeeds. */
async function reopen(daemons: ServedDisks, vm: string): Promise<{ served: Served; ms: number }> {
  for (let attempt = 1; ; attempt += 1) {
    const beganMs = performance.now();
    try {
      return { served: await daemons.serve(vm, 'h2'), ms: performance.now() - beganMs };
    } catch (error) {
      if (attempt === 300) throw error;
      await setTimeout(100);
    }
  }
}
