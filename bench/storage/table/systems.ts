// The systems of the part `table`, and their disks. A disk is created and filled when a row first asks for it.

import { once } from 'node:events';
import { existsSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { run } from '../../../src/lab/program.ts';
import { maxSnapshots } from '../../../src/model/vm/snapshot.ts';
import type { TaskReply } from '../../../src/schema/tasks.ts';
import { hostNames } from '../../harness/daemons.ts';
import { type Child, end, type Process, start, waitFor } from '../../harness/processes.ts';
import { taskMs } from '../../harness/tasks.ts';
import { askOsd, fioOnImage, startCephImage } from '../ceph.ts';
import { openNbd } from '../nbd.ts';
import { has, newFolder, options, otherProgram } from '../options.ts';
import { type ServedDisks, startServedDisks } from '../served-disks.ts';
import { type Commit, commitsOnImage, commitsOnSocket } from '../sizes/commits.ts';
import { fill, fioOnSocket, flushedWrites, lasting, runFio } from '../sizes/fio-jobs.ts';
import { MiB } from '../systems.ts';

export const [ours, other, ceph, limit] = [
  'Holdfast',
  'the other checkout',
  'Ceph RBD',
  'the limit',
];

const mainBytes = Number(options.size ?? (options.quick ? 64 : 4096)) * MiB;
/** The large disk has one block of 4 KiB in each step. */
export const largeStepBytes = 4 * MiB;
/** The first resync of the large disk can take minutes. */
const resyncTimeoutMs = 900_000;
export const manyDisks = 16;
export const cachedBytes = Math.min(mainBytes, 256 * MiB);
export const manySnapshots = options.quick ? 4 : maxSnapshots;
/** What the removal of a snapshot merges. */
export const changedBytes = options.quick ? 16 * MiB : 2 ** 30;
export const diskBytes = {
  main: mainBytes,
  quiet: Math.min(mainBytes, 64 * MiB),
  many: Math.min(mainBytes / manyDisks, 64 * MiB),
  /** It has a new snapshot. */
  layered: mainBytes,
  /** Both have got the same number of random writes: under one snapshot, and under many. */
  shallow: mainBytes,
  deep: mainBytes,
  /** Both are empty at first. */
  thinSmall: 4 * changedBytes,
  thinLarge: 1024 * changedBytes,
  /** Holdfast serves it on the host that has no replica. */
  remote: cachedBytes,
  large: options.quick ? 2 ** 32 : 2 ** 40,
};
export type DiskKind = keyof typeof diskBytes;

export interface Disk {
  /** The start of a command that runs fio on it. */
  readonly fio: string[];
  readonly commit: Commit;
  reopen?(): Promise<unknown>;
  snapshot?(): Promise<void>;
  /** Removes the newest snapshot, and resolves with the time of that task in ms. */
  removeSnapshot?(): Promise<number>;
  /** Kills the busy writer. Resolves with the time until another host has made a write durable, and with that from the
   * return of the killed host until its replica is in sync. */
  failOver?(): Promise<{ readonly writeMs: number; readonly resyncMs: number }>;
}

export interface System {
  readonly name: string;
  /** Those that `--profile` records. */
  readonly processes: Process[];
  readonly kinds: readonly DiskKind[];
  /** `index` tells several disks of a kind apart. */
  disk(kind: DiskKind, index?: number): Promise<Disk>;
  dropCaches(): Promise<unknown>;
  stop(): Promise<unknown>;
}

const cephKinds: readonly DiskKind[] = ['main', 'quiet', 'many', 'layered', 'remote'];
const limitKinds: readonly DiskKind[] = ['main', 'quiet', 'many', 'remote'];

/** Those that are installed, not excluded, and have one of these kinds of disks. */
export async function startSystems(wanted: readonly DiskKind[]): Promise<System[]> {
  const isWanted = (kinds: readonly DiskKind[]) => kinds.some((kind) => wanted.includes(kind));
  const hasCeph = isWanted(cephKinds) && has('ceph', 'ceph-osd', 'ceph-mon', 'ceph-mgr', 'rbd');
  return [
    await startHoldfast(ours),
    ...(otherProgram ? [await startHoldfast(other, otherProgram)] : []),
    ...(hasCeph ? [await startCeph()] : []),
    ...(isWanted(limitKinds) && has('quorum', 'qemu-nbd') ? [startLimit()] : []),
  ];
}

/** The next part needs their addresses and their space. */
export async function removeSystems(systems: readonly System[]): Promise<void> {
  for (const system of systems) await system.stop();
  rmSync(newFolder('table'), { recursive: true, maxRetries: 5 });
}

function filledOnce(create: (kind: DiskKind, name: string) => Promise<Disk>): System['disk'] {
  const disks = new Map<string, Disk>();
  return async (kind, index = 0) => {
    const name = index === 0 ? kind : `${kind}${index}`;
    const known = disks.get(name);
    if (known !== undefined) return known;
    const disk = await create(kind, name);
    disks.set(name, disk);
    if (kind === 'large' || kind === 'thinSmall' || kind === 'thinLarge') return disk;
    await runFio(disk, fill);
    if (index > 0) return disk;
    // V8 needs some seconds to compile the data path.
    const mixed = ['--rw=randrw', '--bs=4k', '--iodepth=16', '--fsync=64', '--end_fsync=1'];
    await runFio(disk, mixed, lasting(options.quick ? 100 : 3000));
    if (kind === 'layered') await disk.snapshot?.();
    if (kind === 'shallow' || kind === 'deep') await writeUnderSnapshots(disk, kind);
    return disk;
  };
}

/** The writes add up to an eighth of the disk. */
async function writeUnderSnapshots(disk: Disk, kind: 'shallow' | 'deep'): Promise<void> {
  for (let taken = 0; taken < manySnapshots; taken += 1) {
    if (taken === 0 || kind === 'deep') await disk.snapshot?.();
    await disk.commit(diskBytes[kind] / 8 / 4096 / manySnapshots);
  }
}

function dropFiles(folder: string, name: string): Promise<string> {
  const drop = ['-exec', 'dd', 'if={}', 'iflag=nocache', 'count=0', 'status=none', ';'];
  return run(['find', folder, '-ignore_readdir_race', '-name', name, ...drop]);
}

async function startHoldfast(name: string, program?: string): Promise<System> {
  const folder = newFolder('table', program === undefined ? 'own' : 'other');
  // Only the driver for QEMU has snapshots.
  const daemons = await startServedDisks(folder, program, { hypervisor: { accelerator: 'tcg' } });
  return {
    name,
    processes: daemons.processes,
    kinds: Object.keys(diskBytes) as DiskKind[],
    disk: filledOnce((kind, vm) => holdfastDisk(daemons, kind, vm)),
    dropCaches: () => dropFiles(folder, '*.data'),
    async stop() {
      await daemons.assertInSync();
      await Promise.all(daemons.processes.map(end));
    },
  };
}

async function holdfastDisk(daemons: ServedDisks, kind: DiskKind, vm: string): Promise<Disk> {
  await daemons.create(vm, diskBytes[kind], 2);
  const object = () => daemons.client.call('GET /v1/objects/:object', { object: `${vm}/disk0` });
  const holders: string[] = (await object()).components.map(({ host }) => host).sort();
  const stepBytes = kind === 'large' ? largeStepBytes : undefined;
  const serve = async (host: string) => {
    const served = await daemons.serve(vm, host);
    return { ...served, host, commit: await commitsOnSocket(served.socket, stepBytes) };
  };
  const candidates = kind === 'remote' ? hostNames.filter((it) => !holders.includes(it)) : holders;
  let served = await serve(candidates[0] as string);
  if (kind === 'large') await useLargeDisk(served.socket, served.commit);
  let snapshots = 0;
  /** A disk that is being served has its VM's lock. */
  async function whileClosed(begin?: () => Promise<TaskReply<unknown>>): Promise<number> {
    await served.close();
    const ms = begin === undefined ? 0 : await taskMs(daemons.client, begin());
    served = await serve(served.host);
    return ms;
  }
  return {
    get fio() {
      return fioOnSocket(served.socket);
    },
    commit: (...args) => served.commit(...args),
    reopen: () => whileClosed(),
    async snapshot() {
      const body = { name: `s${++snapshots}` };
      await whileClosed(() => daemons.client.call('POST /v1/vms/:vm/snapshots', { vm, body }));
    },
    removeSnapshot() {
      const place = { vm, snapshot: `s${snapshots--}` };
      return whileClosed(() =>
        daemons.client.call('DELETE /v1/vms/:vm/snapshots/:snapshot', place),
      );
    },
    async failOver() {
      const { host, socket, close } = served;
      const load = [`--blockalign=${largeStepBytes}`, ...lasting(600_000)];
      const guest = runFio({ fio: fioOnSocket(socket) }, flushedWrites, load).catch(() => null);
      if (await Promise.race([guest.then(() => true), setTimeout(options.quick ? 500 : 5000)]))
        throw new Error('fio ended before the crash');
      const writer = daemons.processes[hostNames.indexOf(host)] as Child;
      const killedMs = performance.now();
      writer.kill('SIGKILL');
      await Promise.all([once(writer, 'exit'), close()]);
      const next = holders.find((one) => one !== host) as string;
      const isServed = async () => {
        served = await serve(next).catch(() => served);
        return served.host === next;
      };
      await waitFor('another host serves the disk', isServed, null, 50);
      await served.commit(1);
      const writeMs = performance.now() - killedMs;
      await guest;
      return { writeMs, resyncMs: await timeReturn(daemons, host, next) };
    },
  };
}

/** Starts the host again. The time runs from when the writer reaches it until all replicas are in sync. */
async function timeReturn(daemons: ServedDisks, host: string, writer: string): Promise<number> {
  const returned = daemons.startHost(host);
  const isReached = async () =>
    (await daemons.clientOf(writer).hosts()).every(({ storage }) => storage === 'reachable');
  await waitFor(`${host} is back`, isReached, returned, 50);
  const beganMs = performance.now();
  const isWhole = () => daemons.isInSync(writer);
  await waitFor('the replicas are in sync', isWhole, returned, 200, resyncTimeoutMs);
  return performance.now() - beganMs;
}

/** Makes the disk outgrow its marks and the cache of its checksums. From then on it gets a write each second, until its writer
 * is killed: an idle disk would end its checkpoint outside the measurements. */
async function useLargeDisk(socket: string, commit: Commit): Promise<void> {
  const nbd = await openNbd(socket);
  await nbd.run({ write: true, blockBytes: 4096, stepBytes: largeStepBytes, depth: 16, ms: null });
  for (let left = diskBytes.large / largeStepBytes / 3; left > 0; left -= 256) await commit(256);
  const own = await commitsOnSocket(socket, largeStepBytes);
  const keepBusy = async (): Promise<never> => {
    for (; ; await setTimeout(1000, null, { ref: false })) await own(1);
  };
  keepBusy().catch(() => undefined);
}

async function startCeph(): Promise<System> {
  const folder = newFolder('table', 'ceph');
  const shape = { sizeBytes: MiB, replicas: 2, osds: 3 };
  const settings = { bluestore_block_size: 2 * mainBytes + 8 * 2 ** 30 };
  const cluster = await startCephImage(folder, `${options.network}.2`, shape, settings);
  let snapshots = 0;
  return {
    name: ceph,
    processes: cluster.pids.map((pid) => ({ pid })),
    kinds: cephKinds,
    disk: filledOnce(async (kind, name) => {
      const size = `${diskBytes[kind] / MiB}M`;
      await cluster.rbd('create', '--size', size, '--image-feature', 'layering', name);
      return {
        fio: fioOnImage(cluster, name),
        commit: commitsOnImage(cluster.adminConf, diskBytes[kind], name),
        snapshot: async () => void (await cluster.rbd('snap', 'create', `${name}@s${++snapshots}`)),
      };
    }),
    dropCaches: () => Promise.all(cluster.osds.map((id) => askOsd(folder, id, 'cache drop'))),
    stop: () => cluster.stop(),
  };
}

/** QEMU's quorum driver on two files is the least that a mirror must do: no network, no marks and no checksums. */
function startLimit(): System {
  const folder = newFolder('table', 'limit');
  const processes: Child[] = [];
  return {
    name: limit,
    processes,
    kinds: limitKinds,
    disk: filledOnce(async (kind, name) => {
      const children = [0, 1].map((index) => {
        const file = path.join(folder, `${name}-${index}.img`);
        writeFileSync(file, '');
        truncateSync(file, diskBytes[kind]);
        return `children.${index}.driver=raw,children.${index}.file.filename=${file}`;
      });
      const socket = path.join(folder, `${name}.sock`);
      const image = `driver=quorum,vote-threshold=1,read-pattern=fifo,${children.join(',')}`;
      const args = ['-t', '-e', '4', '--cache=writeback', '-k', socket, '--image-opts', image];
      const server = start(['qemu-nbd', ...args], path.join(folder, 'log'));
      processes.push(server);
      await waitFor('the server listens', () => existsSync(socket), server);
      return { fio: fioOnSocket(socket), commit: await commitsOnSocket(socket) };
    }),
    dropCaches: () => dropFiles(folder, '*.img'),
    stop: () => Promise.all(processes.map(end)),
  };
}
