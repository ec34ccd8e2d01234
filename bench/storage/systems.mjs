// The block devices that are compared. Each has `run` and `flush`, the `processes` whose CPU time counts, and the
// `folder` of its files. All their data is written before they are measured.

import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { startCeph } from './ceph.mjs';
import { openNbd } from './nbd.mjs';
import { dist, folder, has, options } from './options.mjs';
import { start, waitFor } from './processes.mjs';
import { startDaemons } from './served-disks.mjs';

const execute = promisify(execFile);
export const MiB = 2 ** 20;
const diskBytes = 512 * MiB;
const manyDisks = 32;
export const wholeDisk = { blockBytes: MiB, depth: 4, ms: null };

export const mirrored = 'holdfast, 2 replicas';
export const local = 'holdfast, 1 replica';
export const many = `holdfast, ${manyDisks} disks`;
export const bare = 'bare pipeline';
export const qemuNbd = 'qemu-nbd';
export const qemuDirect = 'qemu-nbd, O_DIRECT';
export const nbdkit = 'nbdkit';
export const ceph = 'ceph rbd, 2 replicas';

/** Starts those of the named systems that are installed and not excluded. */
export async function startSystems(part, names) {
  const base = path.join(folder, part);
  const own = (name) => {
    mkdirSync(path.join(base, name), { recursive: true, mode: 0o700 });
    return path.join(base, name);
  };
  let daemons = null;
  const ours = async (vm, sizeBytes, replicas) => {
    const network = `${options.network}.7`;
    const profile = options.profile !== undefined;
    daemons ??= await startDaemons({ dist, folder: own('holdfast'), network, profile });
    const socket = await daemons.serve(vm, sizeBytes, replicas);
    const client = await openNbd({ path: socket });
    // The first write to a quiet region waits for its bit to be durable. A longer warm-up would get past that too.
    const touch = { write: true, blockBytes: 4096, stepBytes: MiB, depth: 64, ms: null };
    return { ...daemons, ...client, socket, setIntentBits: () => client.run(touch) };
  };
  const qemu = (name, cache) => {
    const args = ['-t', '-e', '2', '-f', 'raw', `--cache=${cache}`, '-k', 'SOCKET', 'FILE'];
    return has('qemu-nbd', 'qemu-nbd') && startServer(own(name), 'qemu-nbd', args);
  };
  const starters = {
    [mirrored]: () => ours('mirrored', diskBytes, 2),
    [local]: () => ours('local', diskBytes, 1),
    async [many]() {
      const disks = [];
      while (disks.length < manyDisks) {
        disks.push(await ours(`many-${disks.length}`, diskBytes / manyDisks, 2));
      }
      return together(disks);
    },
    [bare]: () => has('bare', 'openssl') && startBare(own('bare')),
    [qemuNbd]: () => qemu('qemu', 'writeback'),
    [qemuDirect]: () => qemu('direct', 'none'),
    [nbdkit]: () =>
      has('nbdkit', 'nbdkit') &&
      startServer(own('nbdkit'), 'nbdkit', ['-f', '-U', 'SOCKET', 'file', 'FILE']),
    [ceph]: () =>
      has('ceph', 'ceph-osd', 'ceph-mon', 'ceph-mgr', 'rbd', 'fio') &&
      startCeph({ folder: own('ceph'), network: `${options.network}.2`, sizeBytes: diskBytes }),
  };
  const systems = new Map();
  for (const name of new Set(names)) {
    const system = await starters[name]();
    if (system === false) continue;
    await system.run({ ...wholeDisk, write: true });
    await system.flush();
    systems.set(name, system);
  }
  return { systems, daemons };
}

/** Removes a system's data from its own cache and from the page cache. Other files stay cached. */
export async function dropCaches(system) {
  await system.dropOwnCache?.();
  const drop = ['-exec', 'dd', 'if={}', 'iflag=nocache', 'count=0', 'status=none', ';'];
  await execute('find', [system.folder, '-type', 'f', '-size', '+256M', ...drop]);
}

async function startServer(own, program, args) {
  const places = { FILE: path.join(own, 'img'), SOCKET: path.join(own, 'sock') };
  writeFileSync(places.FILE, '');
  truncateSync(places.FILE, diskBytes);
  const words = args.map((word) => places[word] ?? word);
  const child = start(program, words, { log: path.join(own, 'log') });
  await waitFor(`${program} listens`, () => existsSync(places.SOCKET), child);
  const client = await openNbd({ path: places.SOCKET });
  return { ...client, processes: [child], folder: own, socket: places.SOCKET };
}

async function startBare(own) {
  const at = (name) => path.join(own, name);
  const request = 'req -x509 -newkey ed25519 -nodes -subj /CN=bare -keyout key.pem -out cert.pem';
  await execute('openssl', request.split(' '), { cwd: own });
  const script = path.join(import.meta.dirname, 'bare.mjs');
  const begin = (role) =>
    start(process.execPath, [script, role, own, String(diskBytes)], { log: at(`${role}.log`) });
  const writer = begin('writer');
  const hasPort = () => existsSync(at('port')) && readFileSync(at('port')).length > 0;
  await waitFor('the bare writer listens', hasPort, writer);
  const replica = begin('replica');
  await waitFor('the bare replica connects', () => existsSync(at('sock')), replica);
  const client = await openNbd({ path: at('sock'), sizeBytes: diskBytes });
  return { ...client, processes: [writer, replica], folder: own };
}

/** Runs the same load on each of the disks at once. `leastShare`: the slowest disk's part of the mean. */
function together(disks) {
  return {
    ...disks[0],
    setIntentBits: () => Promise.all(disks.map((disk) => disk.setIntentBits())),
    flush: () => Promise.all(disks.map((disk) => disk.flush())),
    async run(shape) {
      const began = performance.now() + (shape.warmUpMs ?? 0);
      const all = await Promise.all(disks.map((disk) => disk.run(shape)));
      const each = (key) => all.map((one) => one[key]);
      const sum = (key) => each(key).reduce((total, one) => total + one);
      return {
        count: sum('count'),
        issued: sum('issued'),
        perSecond: (sum('count') * 1000) / (performance.now() - began),
        p50: sum('p50') / all.length,
        p99: Math.max(...each('p99')),
        leastShare: (Math.min(...each('count')) * all.length) / sum('count'),
      };
    },
  };
}
