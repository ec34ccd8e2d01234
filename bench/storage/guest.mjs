// fio inside a guest. One QEMU has a virtio disk on each system, so all get the same virtual hardware. The guest is the
// test guest's kernel with this machine's fio in its initramfs.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync } from 'node:fs';
import { createServer } from 'node:net';
import path from 'node:path';
import { shapes, warmUp } from './disk.mjs';
import { folder, has, ms, options, repetitions } from './options.mjs';
import { start, waitFor } from './processes.mjs';
import { compare, measure, print } from './results.mjs';
import { ceph, mirrored, qemuNbd, startSystems } from './systems.mjs';

const root = path.join(import.meta.dirname, '../..');
const warmUpMs = 500;
const { smallWrites, singleWrites, smallReads, largeWrites, largeReads } = shapes;

export async function benchGuest() {
  if (!has('the guest', 'qemu-system-x86_64', 'fio', 'gcc')) return;
  const { systems, daemons } = await startSystems('guest', [mirrored, ceph, qemuNbd]);
  await warmUp(systems);
  const { qemu, fio } = await startGuest(path.join(folder, 'guest/qemu'), [...systems.values()]);
  const chosen = [smallWrites, singleWrites, smallReads, largeWrites, largeReads]
    .map((shape) => ({ ...shape, what: `in a guest (${options.accel}): ${shape.what}` }))
    .filter(({ what }) => new RegExp(options.only).test(what));
  for (let repetition = 0; repetition < repetitions; repetition += 1) {
    for (const shape of chosen) {
      for (const [index, [name, { processes, flush }]] of [...systems].entries()) {
        await measure(shape.what, name, [...processes, qemu], () => fio(index, shape));
        await flush();
      }
    }
    await daemons.assertInSync();
  }
  await systems.get(ceph)?.stop();
  for (const { what } of chosen) {
    print(what);
    for (const other of [ceph, qemuNbd]) compare(what, mirrored, other);
  }
}

function makeInitrd(at) {
  const text = (program, ...args) => execFileSync(program, args, { encoding: 'utf8' });
  text('gcc', '-static', '-O2', '-o', at('init'), path.join(import.meta.dirname, 'guest-init.c'));
  const fio = text('which', 'fio').trim();
  const libraries = text('ldd', fio).match(/\/\S+/g);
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

function diskArguments({ socket, conf }, index) {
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

async function startGuest(own, systems) {
  const at = (name) => path.join(own, name);
  mkdirSync(own, { recursive: true });
  makeInitrd(at);
  const server = createServer().listen(at('console'));
  await once(server, 'listening');
  let serial = null;
  let output = '';
  server.once('connection', (socket) => {
    serial = socket.on('data', (bytes) => (output += bytes)).on('error', () => {});
    server.close();
  });
  const args = [
    ...['-M', 'q35', '-accel', options.accel, '-m', '768', '-nodefaults', '-display', 'none'],
    ...['-no-reboot', '-serial', `unix:${at('console')}`],
    ...['-kernel', path.join(root, 'build/guest/vmlinuz'), '-initrd', at('initrd')],
    ...['-append', 'console=ttyS0 quiet panic=-1 no_timer_check mitigations=off'],
    ...systems.flatMap(diskArguments),
  ];
  const qemu = start('qemu-system-x86_64', args, { log: at('log') });
  const answer = () => waitFor('the guest answers', () => /READY/.test(output), qemu, 120_000);
  await answer();

  async function fio(disk, { write, blockBytes, depth }) {
    output = '';
    const job = [
      `--name=bench --filename=/dev/vd${'abc'[disk]} --ioengine=libaio --direct=1 --thread`,
      `--rw=${write ? 'randwrite' : 'randread'} --bs=${blockBytes} --iodepth=${depth}`,
      `--time_based --runtime=${ms}ms --ramp_time=${warmUpMs}ms --eta=never --output-format=json`,
    ];
    serial.write(`${job.join(' ')}\n`);
    await answer();
    const json = output.slice(output.indexOf('{'), output.lastIndexOf('}') + 1);
    const [result] = json === '' ? [] : JSON.parse(json).jobs;
    if (result?.error !== 0) throw new Error(`fio failed in the guest: ${output.slice(0, 2000)}`);
    const { total_ios: count, iops, clat_ns: latency } = write ? result.write : result.read;
    const [p50, p99] = ['50.000000', '99.000000'].map((of) => latency.percentile?.[of] / 1e6);
    return { count, issued: count + (iops * warmUpMs) / 1000, perSecond: iops, p50, p99 };
  }
  return { qemu, fio };
}
