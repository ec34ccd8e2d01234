// The block copy of a disk move in a real QEMU without a guest system: it can be taken back at each step, also by a later
// daemon and with a target that does not answer.

import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { vmId } from '../../../src/model/ids.ts';
import type { Clock } from '../../../src/ports/clock.ts';
import { QemuBlockCopy } from '../../../src/qemu/block-copy/block-copy.ts';
import { QmpClient } from '../../../src/qemu/qmp/qmp.ts';
import { type LaunchRecord, runFiles } from '../../../src/qemu/run-files.ts';
import { SilentLog } from '../../support/silent-log.ts';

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

it.each(['held', 'frozen', 'gone', 'complete'])(
  'ends a block copy whose target is %s',
  async (how) => {
    const folder = await mkdtemp(join(tmpdir(), 'mirror-'));
    onTestFinished(() => rm(folder, { recursive: true, force: true }));
    const files = runFiles(folder, vmId('vm'));
    const [source, target, socket] = ['source', 'target', 'nbd'].map((it) => join(folder, it)) as [
      string,
      string,
      string,
    ];
    await Promise.all([
      mkdir(files.dir),
      writeFile(source, data),
      writeFile(target, Buffer.alloc(data.length)),
    ]);
    const server = await start(socket, 'qemu-nbd', ['-f', 'raw', '-t', '-k', socket, target]);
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
      ...['-blockdev', `file,node-name=disk0,filename=${source}`],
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
        qmp: () => qmp,
        record: () => record,
        save: async (change) => void (record = { ...record, ...change }),
      });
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
