// Calls through io_uring, on real file systems. A loop device hangs while the file system of its image is frozen.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { expect, it } from 'vitest';
import { openDiskFile } from '../../../src/platform/disk/disk-file.ts';
import { allocateByRing, readByRing, suitsRing } from '../../../src/platform/linux/io-uring.ts';
import { readFrom } from '../../../src/ports/disk-calls.ts';
import { canMount } from '../../support/can-mount.ts';
import { cleanUp, temporaryFolder, unmount, until } from './fixture.ts';

const traits = { isSeekCheap: true, reservesAround: false, suitsRing: true };
const run = (program: string, ...args: string[]) => String(execFileSync(program, args)).trim();

/** Null: the ring has not taken the read. */
const ringRead = (fd: number, offset: number, target = new Uint8Array(4096)) =>
  new Promise((done) => void (readByRing(fd, offset, target, done) || done(null)));
const hasRing = (await ringRead(-1, 0)) === false;

async function fileOf(path: string, flags: string) {
  const handle = await open(path, flags);
  const file = await openDiskFile(handle, 'data', undefined, traits);
  cleanUp(() => file.close());
  return { fd: handle.fd, file };
}

function mounted(image: string, size: string, place: string): void {
  run('mkfs.ext4', '-q', image, size);
  mkdirSync(place);
  run('mount', '-o', 'loop', image, place);
  cleanUp(() => unmount(place));
}

it('reads beyond 4 GiB and across the end of a file, and reports errors', async () => {
  const path = join(await temporaryFolder(), 'data');
  const { fd, file } = await fileOf(path, 'w+');
  writeSync(fd, Uint8Array.of(1, 2, 3), 0, 3, 2 ** 33);
  for (const expected of [Uint8Array.of(1, 2, 3), Uint8Array.of(1, 2, 3, 0, 0)]) {
    const target = new Uint8Array(expected.length).fill(9);
    await readFrom(file, 2 ** 33, target);
    expect(target).toEqual(expected);
  }
  const writeOnly = await fileOf(path, 'a');
  await expect(readFrom(writeOnly.file, 0, new Uint8Array(8))).rejects.toThrow('EBADF');
});

it.runIf(hasRing)(
  'allocates a range, keeps the size of the file, and reads afterwards',
  async () => {
    const { fd } = await fileOf(join(await temporaryFolder(), 'data'), 'w+');
    writeSync(fd, new Uint8Array(4096).fill(7));
    const before = fstatSync(fd);
    const allocate = (to: number) =>
      new Promise((done) => void (allocateByRing(to, 2 ** 33, 65_536, done) || done(null)));
    expect([await allocate(fd), await allocate(-1)]).toEqual([true, false]);
    const after = fstatSync(fd);
    expect([after.size, after.blocks - before.blocks]).toEqual([before.size, 65_536 / 512]);
    const target = new Uint8Array(4096);
    expect([await ringRead(fd, 0, target), target[4095]]).toEqual([true, 7]);
  },
);

it.runIf(canMount && hasRing)('reads of a hung device hold up no other', async () => {
  const folder = await temporaryFolder();
  const [outer, inner] = [join(folder, 'outer'), join(folder, 'inner')];
  mounted(join(folder, 'image'), '32M', outer);
  mounted(join(outer, 'image'), '16M', inner);
  expect([await suitsRing(inner), await suitsRing('/proc')]).toEqual([true, false]);
  // So many extents need a block of their own, which is not cached after the next mount.
  const written = openSync(join(inner, 'data'), 'w');
  for (let at = 0; at < 128; at += 1)
    writeSync(written, Buffer.alloc(4096, at), 0, 4096, at * 65_536);
  closeSync(written);
  await unmount(inner);
  run('mount', '-o', 'loop', join(outer, 'image'), inner);
  const hangs = await fileOf(join(inner, 'data'), 'r');
  writeFileSync(join(folder, 'works'), Buffer.alloc(4096, 7));
  const works = await fileOf(join(folder, 'works'), 'r');
  const loop = run('findmnt', '-no', 'SOURCE', inner);

  // The device's reads queue behind a write. It thaws by itself if this thread hangs.
  const write = 'dd if=/dev/zero of=$1/other count=1 conv=fsync';
  const script = `fsfreeze -f $0; ${write} & echo; read -t 20; fsfreeze -u $0; wait`;
  const freezer = spawn('bash', ['-c', script, outer, inner]);
  const thawed = once(freezer, 'exit');
  cleanUp(() => void freezer.stdin.end());
  await once(freezer.stdout, 'data');
  await until(() =>
    /[1-9]\d*\s*$/.test(readFileSync(`/sys/block/${basename(loop)}/inflight`, 'utf8')),
  );

  let answers = 0;
  const targets = Array.from({ length: 128 }, () => new Uint8Array(4096));
  const read = (at: number) =>
    ringRead(hangs.fd, at * 65_536, targets[at]).finally(() => answers++);
  const reads = Array.from({ length: 127 }, (_, at) => read(at));
  expect(await ringRead(works.fd, 0)).toBe(true);
  reads.push(read(127));
  expect(await ringRead(works.fd, 0)).toBe(null);
  const target = new Uint8Array(1);
  await readFrom(works.file, 0, target);
  expect([target[0], answers]).toEqual([7, 0]);

  freezer.stdin.end();
  await thawed;
  expect(new Set(await Promise.all(reads))).toEqual(new Set([true]));
  expect(targets.map((one) => one[4095])).toEqual([...targets.keys()]);
});

it.each([
  ['io_uring_setup', 425],
  ['io_uring_enter', 426],
])('reads in the ordinary way if a seccomp filter refuses %s', async (_name, number) => {
  const path = join(await temporaryFolder(), 'data');
  writeFileSync(path, 'content');
  const source = resolve(import.meta.dirname, '../../../src/platform/disk/disk-file.ts');
  const script = `
    import { open } from 'node:fs/promises';
    import koffi from 'koffi';
    import { openDiskFile } from '${source}';
    const prctl = koffi.load('libc.so.6').func('int prctl(int, long, void *, long, long)');
    // Load the number of the call; if it is this one, return EPERM; allow all others. Calls with the flag
    // IORING_ENTER_GETEVENTS pass: Node's libuv has a ring of its own by now, and would abort.
    const filter = Uint32Array.of(0x20, 0, 0x03000015, ${number}, 0x20, 40, 0x00010015, 1, 6, 0x50001, 6, 0x7fff0000);
    const program = BigUint64Array.of(6n, koffi.address(filter));
    if (prctl(38, 1, null, 0, 0) || prctl(22, 2, program, 0, 0)) throw new Error('no filter');
    const file = await openDiskFile(await open('${path}'), 'data', undefined, ${JSON.stringify(traits)});
    const target = Buffer.alloc(7);
    file.read(0, target, (error) => console.log(String(error ?? target)));`;
  // libuv has a ring of its own, which the filter would break halfway.
  const env = { ...process.env, UV_USE_IO_URING: '0' };
  const args = ['--input-type=module', '-e', script];
  expect(String(execFileSync(process.execPath, args, { env }))).toBe('content\n');
});

it.runIf(hasRing)('reports the exception of a thread that has a read in flight', () => {
  const source = resolve(import.meta.dirname, '../../../src/platform/linux/io-uring.ts');
  const thread = `import('${source}').then(({ readByRing }) => {
    const fd = require('node:fs').openSync('${source}');
    const read = () => readByRing(fd, 0, new Uint8Array(512), read);
    read();
    setTimeout(() => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50); // the read completes
      throw new Error('a bug');
    }, 10);
  })`;
  const script = `
    require('koffi');
    new (require('node:worker_threads').Worker)(${JSON.stringify(thread)}, { eval: true })
      .on('error', ({ message }) => console.log(message));`;
  expect(run(process.execPath, '-e', script)).toBe('a bug');
});
