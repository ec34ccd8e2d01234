// How long `vm create --disk from=` takes beside `qemu-img convert -n` into `disk serve`, and whether its memory grows
// with the image. Three real daemons on loopback; the two ways take turns.
//
//   node bench/import.mjs [--sizes 256,1024] [--repetitions 3]        (MiB of data in a qcow2 image)

import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, existsSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { daemonsIn } from './storage/daemons.mjs';
import { end, endAll, makeFolder, start, waitFor } from './storage/processes.mjs';
import { median } from './storage/samples.mjs';

const { values } = parseArgs({
  options: {
    sizes: { type: 'string', default: '256,1024' },
    repetitions: { type: 'string', default: '3' },
  },
});
const run = promisify(execFile);
const folder = makeFolder();
const at = (name) => path.join(folder, name);
const { viaFirst, holdfast, startAll } = daemonsIn(folder);
const create = (disk) => ['vm', 'create', 'vm', '--memory', '96MiB', '--disk', disk];

async function makeImage(mebibytes) {
  const block = randomBytes(2 ** 20);
  for (let done = 0; done < mebibytes; done += 1) appendFileSync(at('image.raw'), block);
  await run('qemu-img', ['convert', '-O', 'qcow2', at('image.raw'), at('image.qcow2')]);
  rmSync(at('image.raw'));
  await run('sync');
}

/** Resident memory of a process and its children, in MiB. */
function residentMiB(pid) {
  try {
    const own = /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? 0;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? [];
    return children.reduce((sum, child) => sum + residentMiB(child), Number(own) / 1024);
  } catch {
    return 0; // it has just exited
  }
}

/** The whole command, until the VM exists. */
async function measureImport(daemon) {
  const begunMs = performance.now();
  const child = spawn(process.execPath, [...viaFirst, ...create(`from=${at('image.qcow2')}`)], {
    stdio: 'ignore',
  });
  const peak = { command: 0, daemon: 0 };
  const sampler = setInterval(() => {
    peak.command = Math.max(peak.command, residentMiB(child.pid));
    peak.daemon = Math.max(peak.daemon, residentMiB(daemon.pid));
  }, 50);
  const [status] = await once(child, 'exit').finally(() => clearInterval(sampler));
  if (status !== 0) throw new Error('the import failed');
  return { ms: performance.now() - begunMs, ...peak };
}

/** Only the copy, with a final flush: the VM is created and served beforehand. */
async function measureConvert(mebibytes) {
  await holdfast(...create(`${mebibytes}MiB`));
  const socket = at('disk.sock');
  const args = [...viaFirst, 'disk', 'serve', 'vm/disk0', '--socket', socket];
  const server = start(process.execPath, args, { log: at('serve.log') });
  await waitFor('the disk is served', () => existsSync(socket), server);
  const begunMs = performance.now();
  const target = `nbd+unix:///?socket=${socket}`;
  await run('qemu-img', ['convert', '-n', '-t', 'writeback', at('image.qcow2'), target]);
  const ms = performance.now() - begunMs;
  await end(server);
  return ms;
}

async function removeVm() {
  await waitFor('the VM is removed', () => holdfast('vm', 'remove', 'vm').catch(() => false));
  await run('sync');
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.once(signal, () => void endAll().finally(() => process.exit(130)));
}
try {
  const configure = (text) => text.replace('hypervisor:', '$&\n  driver: process');
  const daemon = await startAll({ network: '127.0.77', configure });
  for (const mebibytes of values.sizes.split(',').map(Number)) {
    await makeImage(mebibytes);
    const runs = [];
    while (runs.length < Number(values.repetitions)) {
      const imported = await measureImport(daemon);
      await removeVm();
      runs.push({ ...imported, ratio: imported.ms / (await measureConvert(mebibytes)) });
      await removeVm();
    }
    const all = (key) => runs.map((one) => one[key]);
    const [least, most] = [Math.min(...all('ratio')), Math.max(...all('ratio'))];
    console.log(
      `${mebibytes} MiB: ${(median(all('ms')) / 1000).toFixed(1)} s, ` +
        `${median(all('ratio')).toFixed(2)} (${least.toFixed(2)}-${most.toFixed(2)}) times qemu-img (goal: 2); ` +
        `peak memory: command ${Math.max(...all('command')).toFixed(0)} MiB, daemon ${Math.max(...all('daemon')).toFixed(0)} MiB`,
    );
  }
} finally {
  await endAll();
  rmSync(folder, { recursive: true, force: true });
}
