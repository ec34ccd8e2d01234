// The block copy of a disk move in a real QEMU without a guest system: it can be taken back at each step, also by a later
// daemon and with a target that does not answer. It leaves empty space out.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { vmId } from '../../../src/model/ids.ts';
import { createStreams } from '../../../src/platform/net/streams.ts';
import type { Clock } from '../../../src/ports/clock.ts';
import { QemuBlockCopy } from '../../../src/qemu/block-copy/block-copy.ts';
import { QmpClient } from '../../../src/qemu/qmp/qmp.ts';
import { type LaunchRecord, runFiles } from '../../../src/qemu/run-files.ts';
import type { BlockDevice } from '../../../src/storage/block/block-device.ts';
import { serveNbd } from '../../../src/storage/export/nbd/server.ts';
import { SilentLog } from '../../support/silent-log.ts';
import { ThinDevice } from '../nbd/thin-device.ts';
import { tempFolder } from './support.ts';

const clock = {
  now: () => performance.now(),
  after(ms: number, callback: () => void) {
    const timer = setTimeout(callback, ms);
    return { cancel: () => clearTimeout(timer) };
  },
} as Clock;
const soon = <T>(check: () => Promise<T>) => vi.waitFor(check, { timeout: 30_000, interval: 50 });
const data = Buffer.alloc(2 ** 22, 7);

async function start(socket: string, program: string, args: string[]): Promise<ChildProcess> {
  const child = spawn(program, args, { stdio: 'ignore' });
  onTestFinished(() => void child.kill('SIGKILL'));
  await soon(async () => expect(existsSync(socket)).toBe(true));
  return child;
}

/** `source` has the options of the disk's node. */
async function startQemu(folder: string, source: string) {
  const files = runFiles(folder, vmId('vm'));
  await mkdir(files.dir);
  await start(files.qmpSocket, 'qemu-system-x86_64', [
    ...[
      '-nodefaults',
      '-display',
      'none',
      '-m',
      '16',
      '-qmp',
      `unix:${files.qmpSocket},server=on,wait=off`,
    ],
    ...['-blockdev', `${source},node-name=disk0`],
    ...['-object', 'iothread,id=io'],
    ...['-device', 'virtio-blk-pci,id=virtio-disk0,drive=disk0,iothread=io'],
  ]);
  const events = { event() {}, closed() {} };
  const qmp = await soon(() =>
    QmpClient.connect(files.qmpSocket, { clock, log: new SilentLog() }, events),
  );
  // While the firmware sets the disk up, all of QEMU waits for the disk's requests, and so for a frozen target.
  await soon(async () =>
    expect((await qmp.execute('query-blockstats'))[0].stats.rd_operations).toBeGreaterThan(0),
  );
  let record = {} as LaunchRecord;
  const daemon = () =>
    new QemuBlockCopy({
      files,
      clock,
      guardPath: '',
      log: new SilentLog(),
      qmp: () => qmp,
      record: () => record,
      save: async (change) => void (record = { ...record, ...change }),
    });
  return { qmp, daemon };
}

it.each(['held', 'frozen', 'gone', 'complete'])(
  'ends a block copy whose target is %s',
  async (how) => {
    const folder = await mkdtemp(join(tmpdir(), 'mirror-'));
    onTestFinished(() => rm(folder, { recursive: true, force: true }));
    const [source, target, socket] = ['source', 'target', 'nbd'].map((it) => join(folder, it)) as [
      string,
      string,
      string,
    ];
    await Promise.all([writeFile(source, data), writeFile(target, Buffer.alloc(data.length))]);
    const server = await start(socket, 'qemu-nbd', ['-f', 'raw', '-t', '-k', socket, target]);
    const { qmp, daemon } = await startQemu(folder, `file,filename=${source}`);
    const blockCopy = daemon();
    await blockCopy.start('disk0', '1', { name: 'm1', socket });
    await soon(async () => expect((await blockCopy.progress()).isReady).toBe(true));
    if (how === 'held' || how === 'complete') await blockCopy.hold();
    else {
      server.kill(how === 'gone' ? 'SIGKILL' : 'SIGSTOP');
      await qmp.execute('human-monitor-command', {
        'command-line': 'qemu-io -d virtio-disk0/virtio-backend "aio_write -P 7 0 4k"',
      });
    }

    await daemon().settle(how === 'complete' ? 'target' : 'source');
    expect(await qmp.execute('query-status')).toMatchObject({ status: 'running' });
    expect(await qmp.execute('query-named-block-nodes')).toMatchObject([
      { 'node-name': how === 'complete' ? 'disk0-m1' : 'disk0' },
    ]);
    expect((await readFile(how === 'complete' ? target : source)).equals(data)).toBe(true);
  },
);

async function serve(folder: string, name: string, device: BlockDevice) {
  const path = join(folder, name);
  const server = await serveNbd({
    streams: createStreams(),
    path,
    exportName: name,
    device,
    log: new SilentLog(),
  });
  onTestFinished(() => server.close());
  return server;
}

function blockDeviceOf(thin: ThinDevice): BlockDevice {
  return {
    sizeBytes: thin.sizeBytes,
    canUnmap: true,
    read: (offset, length, done) =>
      void thin.read(offset, length).then((bytes) => done(null, bytes)),
    emptyBytes: (offset, length, done) => void thin.zeroBytes(offset, length).then(done),
    write: (offset, bytes, _fua, done) =>
      void thin.write(offset, bytes.length, bytes).then(() => done(null)),
    zero: (offset, length, _options, done) =>
      void thin.write(offset, length, null).then(() => done(null)),
    settled: (then) => then(),
    flush: (done) => done(null),
  };
}

async function complete(blockCopy: QemuBlockCopy): Promise<void> {
  await soon(async () => expect((await blockCopy.progress()).isReady).toBe(true));
  await blockCopy.hold();
  await blockCopy.settle('target');
}

it('does not write the zeros of a preallocated image', async () => {
  const folder = tempFolder();
  const image = join(folder, 'image');
  execFileSync('qemu-img', ['create', '-fqcow2', '-opreallocation=metadata', image, '32M']);
  execFileSync('qemu-io', ['-cwrite -P 5 8M 64k', image]);
  const target = new ThinDevice(2 ** 25);
  const server = await serve(folder, 'm1', blockDeviceOf(target));
  const blockCopy = (
    await startQemu(folder, `qcow2,file.driver=file,file.filename=${image}`)
  ).daemon();
  await blockCopy.start('disk0', '1', { name: 'm1', socket: server.path });
  await complete(blockCopy);
  expect([...target.grains]).toEqual([[2 ** 23, 5]]);
  expect(server.io.writtenBytes).toBeLessThanOrEqual(2 ** 20);
});

it("copies no more than its limit allows, and does not hold up the guest's writes", async () => {
  const [folder, MiB] = [tempFolder(), 2 ** 20];
  const image = join(folder, 'image');
  await writeFile(image, Buffer.alloc(96 * MiB, 7));
  const server = await serve(folder, 'm1', blockDeviceOf(new ThinDevice(96 * MiB)));
  const { qmp, daemon } = await startQemu(folder, `file,filename=${image}`);
  const blockCopy = daemon();
  await blockCopy.start('disk0', '1', { name: 'm1', socket: server.path }, 0);
  await soon(async () => expect((await blockCopy.progress()).copiedBytes).toBeGreaterThan(0));
  for (const offset of ['0', '90M']) {
    await qmp.execute('human-monitor-command', {
      'command-line': `qemu-io -d virtio-disk0/virtio-backend "aio_write -P 7 ${offset} 64k"`,
    });
  }
  await soon(async () =>
    expect((await qmp.execute('query-blockstats'))[0].stats.wr_operations).toBe(2),
  );
  expect(await qmp.execute('query-block-jobs')).toMatchObject([{ speed: 1, ready: false }]);
  expect(server.io.writtenBytes).toBeLessThanOrEqual(17 * MiB);
  await blockCopy.limit(20 * MiB);
  await soon(async () => expect(server.io.writtenBytes).toBeGreaterThan(20 * MiB));
  await blockCopy.limit(null);
  await complete(blockCopy);
  expect(server.io.writtenBytes).toBeGreaterThanOrEqual(96 * MiB);
});

it('skips the holes of a served disk, but not what the guest changes behind the scan', async () => {
  const [folder, GiB] = [tempFolder(), 2 ** 30];
  const source = new ThinDevice(64 * GiB, [
    [GiB, 1],
    [2 * GiB, 2],
    [50 * GiB, 3],
  ]);
  const target = new ThinDevice(source.sizeBytes);
  const [halfWay, written] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const device = blockDeviceOf(source);
  const server = await serve(folder, 'disk0', {
    ...device,
    emptyBytes(offset, length, done) {
      if (offset < 32 * GiB) return device.emptyBytes(offset, length, done);
      halfWay.resolve();
      void written.promise.then(() => device.emptyBytes(offset, length, done));
    },
  });
  const { path: socket } = await serve(folder, 'm1', blockDeviceOf(target));
  const { qmp, daemon } = await startQemu(
    folder,
    `nbd,server.type=unix,server.path=${server.path}`,
  );
  const blockCopy = daemon();
  server.setScanned(blockCopy.skipsHoles);
  await blockCopy.start('disk0', '1', { name: 'm1', socket });
  await halfWay.promise;
  for (const change of ['-P 4 9G', '-z 2G']) {
    const line = `qemu-io -d virtio-disk0/virtio-backend "aio_write -q ${change} 64k"`;
    await qmp.execute('human-monitor-command', { 'command-line': line });
  }
  await soon(async () => expect([...source.grains.values()]).toEqual([1, 3, 4]));
  written.resolve();
  await complete(blockCopy);
  expect(target.grains).toEqual(source.grains);
  expect(target.requests < 100).toBe(blockCopy.skipsHoles);
});
