// The systems that are compared at real sizes. Filling a disk takes longer than measuring it, so parts that follow each
// other share their disks. Only one set exists at a time.

import { existsSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { end, start, waitFor } from '../../harness/processes.ts';
import { fullBytes, has, newFolder, otherProgram } from '../options.ts';
import { ceph, mirrored, ofOther } from '../systems.ts';
import { startCephStore } from './ceph-store.ts';
import { fill, fioOnSocket, flushedWrites, freshOffsets, lasting, runFio } from './fio-jobs.ts';
import { startHoldfastStore } from './holdfast-store.ts';
import { isReplicated, type ReplicatedStore, type Store } from './store.ts';

export const limit = 'qemu quorum, 2 files';
export const thinBytes = 2 ** 40;

type Kind = 'full' | 'thin';
let current: Kind | null = null;
const running = new Map<string, Store>();
const folderOf = (name: string): string => newFolder('sizes', name.replaceAll(/\W|replicas/g, ''));

/** Those that can lose a replica. */
export async function replicatedStores(kind: Kind): Promise<ReplicatedStore[]> {
  await remove(limit);
  return (await storesOf(kind, false)).filter(isReplicated);
}

export async function storesOf(kind: Kind, withLimit = true): Promise<Store[]> {
  if (kind !== current) await removeStores();
  current = kind;
  const sizeBytes = kind === 'full' ? fullBytes : thinBytes;
  const starters: [
    string,
    unknown,
    (name: string, folder: string, bytes: number) => Promise<Store>,
  ][] = [
    [mirrored, true, startHoldfastStore],
    [ofOther(mirrored), otherProgram, (...args) => startHoldfastStore(...args, otherProgram)],
    [ceph, has('ceph', 'ceph-osd', 'ceph-mon', 'ceph-mgr', 'rbd'), startCephStore],
    [limit, withLimit && has('quorum', 'qemu-nbd'), startLimit],
  ];
  const added: Store[] = [];
  for (const [name, isWanted, startStore] of starters) {
    if (isWanted && !running.has(name))
      added.push(await startStore(name, folderOf(name), sizeBytes));
  }
  for (const store of added) {
    running.set(store.name, store);
    if (kind === 'full') await runFio(store, fill);
    // V8 needs some seconds to compile the data path.
    await runFio(store, flushedWrites, freshOffsets(), lasting(2000));
  }
  return [...running.values()];
}

export async function removeStores(): Promise<void> {
  for (const name of [...running.keys()]) await remove(name);
}

async function remove(name: string): Promise<void> {
  await running.get(name)?.stop();
  if (running.delete(name)) rmSync(folderOf(name), { recursive: true });
}

/** The least that a mirror must do: no network, no bitmap and no checksums. */
async function startLimit(name: string, folder: string, sizeBytes: number): Promise<Store> {
  const children = [0, 1].map((index) => {
    const file = path.join(folder, `${index}.img`);
    writeFileSync(file, '');
    truncateSync(file, sizeBytes);
    return `children.${index}.driver=raw,children.${index}.file.filename=${file}`;
  });
  const socket = path.join(folder, 'sock');
  const image = `driver=quorum,vote-threshold=2,${children.join(',')}`;
  const args = ['-t', '--cache=writeback', '-k', socket, '--image-opts', image];
  const server = start(['qemu-nbd', ...args], path.join(folder, 'log'));
  await waitFor('the server listens', () => existsSync(socket), server);
  return { name, processes: [server], fio: fioOnSocket(socket), stop: () => end(server) };
}
