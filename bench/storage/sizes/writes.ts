// Small flushed writes: on a full disk, over a thin one, and with a replica away.

import { atLeast } from '../goals.ts';
import { fullBytes, longMs, repetitions } from '../options.ts';
import { profiled } from '../profile.ts';
import { divided, figuresOf, measure, print } from '../results.ts';
import { ceph, MiB, mirrored } from '../systems.ts';
import { flushedWrites, freshOffsets, lasting, runFio } from './fio-jobs.ts';
import { addRatio } from './ratios.ts';
import type { Store } from './store.ts';
import { limit, replicatedStores, storesOf } from './stores.ts';

const writes = '4 KiB writes, depth 16, a flush after each 16';
const warmUpMs = 6000;
export const fullDisk = `${fullBytes / MiB / 1024} GiB`;

export async function benchFull(): Promise<void> {
  const beside = await compare(`${writes}, on a full ${fullDisk}`, await storesOf('full'));
  addRatio(...beside(limit, 'the limit'), atLeast(0.7));
  addRatio(...beside(ceph, 'Ceph RBD'));
}

export async function benchThin(): Promise<void> {
  const beside = await compare(`${writes}, over a thin 1 TiB`, await storesOf('thin'));
  addRatio(...beside(ceph, 'Ceph RBD'), atLeast(2));
  addRatio(...beside(limit, 'the limit'));
}

/** Leaves the disks degraded, so it is the last part that uses them. */
export async function benchDegraded(): Promise<void> {
  const stores = await replicatedStores('full');
  const ours = stores.filter(({ name }) => name === mirrored);
  const healthy = `${writes}, on ${fullDisk} before a replica leaves`;
  const degraded = `${writes}, on ${fullDisk} with a replica away`;
  await compare(healthy, ours);
  await Promise.all(stores.map((store) => store.leave().then(() => store.untilCovered?.())));
  const beside = await compare(degraded, stores);
  const ratiosOf = (name: string) => divided(figuresOf(degraded, name), figuresOf(healthy, name));
  addRatio(degraded, 'the healthy disk', mirrored, ratiosOf, atLeast(0.8));
  addRatio(...beside(ceph, 'Ceph RBD with an OSD down'));
}

async function compare(what: string, stores: Store[]) {
  // V8 needs some 20,000 writes to compile the data path. They come quickly in a small range.
  for (const store of stores) await runFio(store, flushedWrites, ['--size=64m'], lasting(warmUpMs));
  for (let repetition = 0; repetition < repetitions; repetition += 1) {
    const offsets = freshOffsets();
    for (const store of stores) {
      const work = () => runFio(store, flushedWrites, offsets, lasting(longMs));
      await profiled(`${what} ${store.name}`, store, () =>
        measure(what, store.name, store.processes, work),
      );
    }
  }
  print(what, mirrored);
  return (theirs: string, title: string) => {
    const ratiosOf = (ours: string) => divided(figuresOf(what, ours), figuresOf(what, theirs));
    return [what, title, mirrored, ratiosOf] as const;
  };
}
