// fio inside a guest. One QEMU has a virtio disk on each system, so all get the same virtual hardware. The guest is the
// test guest's kernel with this machine's fio in its initramfs.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import path from 'node:path';
import { endAll, root, start, waitFor } from '../harness/processes.ts';
import { shapes, warmUp, warmUpMs } from './disk.ts';
import { fioFigures } from './fio.ts';
import type { Load } from './nbd.ts';
import { has, ms, newFolder, options, repetitions } from './options.ts';
import { measure, print } from './results.ts';
import { ceph, mirrored, qemuNbd, type System, startSystems } from './systems.ts';

const { smallWrites, singleWrites, smallReads, largeWrites, largeReads } = shapes;

export async function benchGuest() {
  if (!has('the guest', 'qemu-system-x86_64', 'fio', 'gcc')) return;
  const { systems, daemons } = await startSystems('guest', [mirrored, ceph, qemuNbd]);
  await warmUp(systems);
  const { qemu, fio } = await startGuest(newFolder('guest/qemu'), [...systems.values()]);
  const chosen = [smallWrites, singleWrites, smallReads, largeWrites, largeReads]
    .map((shape) => ({
      ...shape,
      ms,
      warmUpMs,
      what: `in a guest (${options.accel}): ${shape.what}`,
    }))
    .filter(({ what }) => new RegExp(options.only).test(what));
  for (let repetition = 0; repetition < repetitions; repetition += 1) {
    for (const shape of chosen) {
      for (const [index, [name, { processes, flush }]] of [...systems].entries()) {
        await measure(shape.what, name, [...processes, qemu], () => fio(index, shape));
        await flush();
      }
    }
    await daemons?.assertInSync();
  }
  await systems.get(ceph)?.stop?.();
  await endAll();
  for (const { what } of chosen) print(what, mirrored);
}

function makeInitrd(at: (name: string) => string) {
  const text = (program: string, ...args: string[]) =>
    execFileSync(program, args, { encoding: 'utf8' });
  text('gcc', '-static', '-O2', '-o', at('init'), path.join(import.meta.dirname, 'guest-init.c'));
  const fio = text('which', 'fio').trim();
  const libraries = text('ldd', fio).match(/\/\S+/g) ?? [];
  const drivers = path.join(root, 'build/kernel/base');
  text(
    process.execPath,
    path.join(root, 'guest/cpio.mjs'),
    at('initrd'),
    ...['dev/', 'proc/', 'sys/', 'tmp/', 'modules/', 'lib/', 'lib64/'],
    `init=${at('init')}`,
    `fio=${fio}`,
    ...libraries.map(
      (file) => `${/\/ld-/.test(file) ? 'lib64' : 'lib'}/${path.basename(file)}=${file}`,
    ),
    ...readdirSync(drivers).map((name) => `modules/${name}=${path.join(drivers, name)}`),
  );
}

function diskArguments({ socket, conf }: System, index: number) {
  const source =
    socket === undefined
      ? { driver: 'rbd', pool: 'rbd', image: 'bench', conf, cache: { direct: true } }
      : { driver: 'nbd', server: { type: 'unix', path: socket } };
  const name = `disk${index}`;
  return [
    ...['-object', `iothread,id=io${index}`],
    ...['-blockdev', JSON.stringify({ ...source, 'node-name': name })],
    ...['-device', `virtio-blk-pci,drive=${name},iothread=io${index}`],
  ];
}

async function startGuest(own: string, systems: System[]) {
  const at = (name: string) => path.join(own, name);
  makeInitrd(at);
  const server = createServer().listen(at('console'));
  await once(server, 'listening');
  let serial: Socket;
  let output = '';
  server.once('connection', (socket) => {
    serial = socket.on('data', (bytes) => (output += String(bytes))).on('error', () => {});
    server.close();
  });
  const args = [
    ...['-M', 'q35', '-accel', options.accel, '-m', '768', '-nodefaults', '-display', 'none'],
    ...['-no-reboot', '-serial', `unix:${at('console')}`],
    ...['-kernel', path.join(root, 'build/guest/vmlinuz'), '-initrd', at('initrd')],
    ...['-append', 'console=ttyS0 quiet panic=-1 no_timer_check mitigations=off'],
    ...systems.flatMap(diskArguments),
  ];
  const qemu = start(['qemu-system-x86_64', ...args], at('log'));
  const answer = () => waitFor('the guest answers', () => /READY/.test(output), qemu);
  await answer();

  async function fio(disk: number, load: Load) {
    const { write, blockBytes, depth } = load;
    output = '';
    const job = [
      `--name=bench --filename=/dev/vd${'abc'[disk]} --ioengine=libaio --direct=1 --thread`,
      `--rw=${write ? 'randwrite' : 'randread'} --bs=${blockBytes} --iodepth=${depth}`,
      `--time_based --runtime=${ms}ms --ramp_time=${warmUpMs}ms --eta=never --output-format=json`,
    ];
    serial.write(`${job.join(' ')}\n`);
    await answer();
    // fio's time is a part of QEMU's.
    return { ...fioFigures(output, load), clientCpuUs: 0 };
  }
  return { qemu, fio };
}
