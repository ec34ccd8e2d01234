// The block devices that are compared. All their data is written before they are measured.

import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { run } from '../../src/lab/program.ts';
import { type Process, start, waitFor } from '../harness/processes.ts';
import { type Figures, sum } from '../harness/statistics.ts';
import { startCeph } from './ceph.ts';
import { type Load, openNbd } from './nbd.ts';
import { has, newFolder, options, otherProgram } from './options.ts';
import { type ServedDisks, startServedDisks } from './served-disks.ts';

export interface System {
  run(load: Load): Promise<Figures>;
  flush(): Promise<unknown>;
  /** Those whose CPU time counts. */
  readonly processes: Process[];
  readonly folder: string;
  /** How QEMU reaches it: an NBD socket, or else Ceph's configuration. */
  readonly socket?: string;
  readonly conf?: string;
  setIntentBits?(): Promise<unknown>;
  dropOwnCache?(): Promise<unknown>;
  stop?(): Promise<unknown>;
}

export const MiB = 2 ** 20;
const diskBytes = 512 * MiB;
const manyDisks = 32;
export const wholeDisk = { blockBytes: MiB, depth: 4, ms: null };

export const mirrored = 'holdfast, 2 replicas';
export const triple = 'holdfast, 3 replicas';
export const local = 'holdfast, 1 replica';
export const many = `holdfast, ${manyDisks} disks`;
export const bare = 'bare pipeline';
export const qemuNbd = 'qemu-nbd';
export const qemuDirect = 'qemu-nbd, O_DIRECT';
export const nbdkit = 'nbdkit';
export const ceph = 'ceph rbd, 2 replicas';
export const cephTriple = 'ceph rbd, 3 replicas';

/** The name of one of Holdfast's systems when the checkout of --checkout runs it. */
export const ofOther = (name: string): string => `${name}, other`;
export const withOther = (name: string): string[] =>
  otherProgram && name.startsWith('holdfast') ? [name, ofOther(name)] : [name];

/** Starts those of the named systems that are installed and not excluded. */
export async function startSystems(part: string, names: string[]) {
  const own = (name: string) => newFolder(part, name);
  const ours = holdfastSystems(() => startServedDisks(own('holdfast')));
  const others = holdfastSystems(() => startServedDisks(own('other'), otherProgram));
  const qemu = (name: string, cache: string) => {
    const args = ['-t', '-e', '2', '-f', 'raw', `--cache=${cache}`, '-k'];
    return (
      has('qemu-nbd', 'qemu-nbd') &&
      startServer(own(name), (socket, file) => ['qemu-nbd', ...args, socket, file])
    );
  };
  const rbd = (replicas: number) =>
    has('ceph', 'ceph-osd', 'ceph-mon', 'ceph-mgr', 'rbd', 'fio') &&
    startCeph(own('ceph'), `${options.network}.2`, diskBytes, replicas);
  const starters: Record<string, () => false | Promise<System>> = {
    ...ours.starters,
    ...Object.fromEntries(
      Object.entries(others.starters).map(([name, one]) => [ofOther(name), one]),
    ),
    [bare]: () => has('bare', 'openssl') && startBare(own('bare')),
    [qemuNbd]: () => qemu('qemu', 'writeback'),
    [qemuDirect]: () => qemu('direct', 'none'),
    [nbdkit]: () =>
      has('nbdkit', 'nbdkit') &&
      startServer(own('nbdkit'), (socket, file) => ['nbdkit', '-f', '-U', socket, 'file', file]),
    [ceph]: () => rbd(2),
    [cephTriple]: () => rbd(3),
  };
  const systems = new Map<string, System>();
  for (const name of new Set(names)) {
    const system = await starters[name]?.();
    if (!system) continue;
    await system.run({ ...wholeDisk, write: true });
    await system.flush();
    systems.set(name, system);
  }
  return { systems, daemons: ours.daemons(), otherDaemons: others.daemons() };
}

/** The disks of one cluster, which starts with the first of them. */
function holdfastSystems(startCluster: () => Promise<ServedDisks>) {
  let daemons: ServedDisks | null = null;
  const disk = async (vm: string, sizeBytes: number, replicas: number) => {
    daemons ??= await startCluster();
    await daemons.create(vm, sizeBytes, replicas);
    const { socket } = await daemons.serve(vm);
    const client = await openNbd(socket);
    // The first write to a quiet region waits for its bit to be durable. A longer warm-up would get past that too.
    const touch = { write: true, blockBytes: 4096, stepBytes: MiB, depth: 64, ms: null };
    return { ...daemons, ...client, socket, setIntentBits: () => client.run(touch) };
  };
  const starters = {
    [mirrored]: () => disk('mirrored', diskBytes, 2),
    [triple]: () => disk('triple', diskBytes, 3),
    [local]: () => disk('local', diskBytes, 1),
    async [many]() {
      const disks = [];
      while (disks.length < manyDisks) {
        disks.push(await disk(`many-${disks.length}`, diskBytes / manyDisks, 2));
      }
      return together(disks);
    },
  };
  return { starters, daemons: () => daemons };
}

/** Removes a system's data from its own cache and from the page cache. Other files stay cached. */
export async function dropCaches(system: System) {
  await system.dropOwnCache?.();
  const drop = ['-exec', 'dd', 'if={}', 'iflag=nocache', 'count=0', 'status=none', ';'];
  // The daemons create and delete small files meanwhile.
  const large = ['-ignore_readdir_race', '-type', 'f', '-size', '+256M'];
  await run(['find', system.folder, ...large, ...drop]);
}

async function startServer(folder: string, command: (socket: string, file: string) => string[]) {
  const [socket, file] = [path.join(folder, 'sock'), path.join(folder, 'img')];
  writeFileSync(file, '');
  truncateSync(file, diskBytes);
  const child = start(command(socket, file), path.join(folder, 'log'));
  await waitFor('the server listens', () => existsSync(socket), child);
  return { ...(await openNbd(socket)), processes: [child], folder, socket };
}

async function startBare(own: string) {
  const at = (name: string) => path.join(own, name);
  const request = 'req -x509 -newkey ed25519 -nodes -subj /CN=bare -keyout key.pem -out cert.pem';
  execFileSync('openssl', request.split(' '), { cwd: own, stdio: 'pipe' });
  const script = path.join(import.meta.dirname, 'bare.ts');
  const begin = (role: string) =>
    start([process.execPath, script, role, own, String(diskBytes)], at(`${role}.log`));
  const writer = begin('writer');
  const hasPort = () => existsSync(at('port')) && readFileSync(at('port')).length > 0;
  await waitFor('the bare writer listens', hasPort, writer);
  const replica = begin('replica');
  await waitFor('the bare replica connects', () => existsSync(at('sock')), replica);
  const client = await openNbd(at('sock'), diskBytes);
  return { ...client, processes: [writer, replica], folder: own };
}

/** Runs the same load on each of the disks at once. `leastShare`: the slowest disk's part of the mean. */
function together(disks: System[]): System {
  return {
    ...(disks[0] as System),
    setIntentBits: () => Promise.all(disks.map(async (disk) => disk.setIntentBits?.())),
    flush: () => Promise.all(disks.map((disk) => disk.flush())),
    async run(shape) {
      const began = performance.now() + (shape.warmUpMs ?? 0);
      const all = await Promise.all(disks.map((disk) => disk.run(shape)));
      const each = (key: keyof Figures) => all.map((one) => one[key] ?? NaN);
      return {
        count: sum(each('count')),
        issued: sum(each('issued')),
        perSecond: (sum(each('count')) * 1000) / (performance.now() - began),
        p50: sum(each('p50')) / all.length,
        p99: Math.max(...each('p99')),
        leastShare: (Math.min(...each('count')) * all.length) / sum(each('count')),
      };
    },
  };
}
