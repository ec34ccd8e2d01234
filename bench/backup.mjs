// How long backups take beside `qemu-img convert -c` with zstd, how much they store, and whether the worker's memory grows
// with the disk. Both read the same qemu-nbd export. The disk is full of unique data that compresses to about half.
//
//   node bench/backup.mjs [--sizes 1024,4096] [--repetitions 3] [--rounds 10] [--encrypt]        (sizes in MiB)

import { execFile } from 'node:child_process';
import { createCipheriv, randomBytes, randomInt } from 'node:crypto';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import { newBackupId } from '../dist/model/backup/backup.js';
import { createBackupRepositories } from '../dist/platform/backup/repositories.js';
import { NbdClient } from '../dist/platform/backup/worker/nbd-client.js';
import { end, endAll, makeFolder, start, waitFor } from './storage/processes.mjs';
import { median } from './storage/samples.mjs';

const { values } = parseArgs({
  options: {
    sizes: { type: 'string', default: '1024,4096' },
    repetitions: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '10' },
    encrypt: { type: 'boolean', default: false },
  },
});
const [MiB, blockBytes, idleMs] = [2 ** 20, 4096, 200];
const run = promisify(execFile);
const folder = makeFolder();
const at = (name) => path.join(folder, name);
const repository = { path: at('repository'), ...(values.encrypt && { keyFile: at('key') }) };
const repositories = createBackupRepositories({ idleMs });
const noise = createCipheriv('aes-256-ctr', randomBytes(32), randomBytes(16));

function newData(bytes) {
  const data = noise.update(Buffer.alloc(bytes));
  for (let offset = 0; offset < bytes; offset += 512) data.fill('a row ', offset, offset + 256);
  return data;
}

async function serving(image, sizeBytes, options, work) {
  const [socketPath, pidFile] = [at('nbd.sock'), at('nbd.pid')];
  for (const file of [socketPath, pidFile]) rmSync(file, { force: true });
  const args = ['-t', '-e0', '-fqcow2', '-k', socketPath, '--pid-file', pidFile, ...options];
  const server = start('qemu-nbd', [...args, at(image)], { log: at('nbd.log') });
  await waitFor('the disk is served', () => existsSync(pidFile), server);
  try {
    return await work({ name: 'disk0', sizeBytes, socketPath, exportName: '' });
  } finally {
    await end(server);
  }
}

/** Writes new data to each `[offset, bytes]`. */
function write(sizeBytes, ranges) {
  return serving('disk.qcow2', sizeBytes, [], async (disk) => {
    const client = new NbdClient(disk, new AbortController().signal);
    await client.connect(null);
    for (const [offset, bytes] of ranges) await client.write(offset, newData(bytes));
    await client.flush();
    client.close();
  });
}

function* contiguous(offset, bytes) {
  for (let done = 0; done < bytes; done += MiB) yield [offset + done, Math.min(MiB, bytes - done)];
}

function scattered(sizeBytes, bytes) {
  const blocks = new Set();
  while (blocks.size < bytes / blockBytes) blocks.add(randomInt(sizeBytes / blockBytes));
  return [...blocks].map((block) => [block * blockBytes, blockBytes]);
}

function workerPeakMiB() {
  const children = readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').match(/\d+/g);
  const worker = children.find((pid) =>
    readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('backup-worker'),
  );
  return Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${worker}/status`, 'utf8'))[1]) / 1024;
}

async function timed(work) {
  await Promise.all([run('sync'), sleep(2 * idleMs)]); // so that each call starts its own worker
  const begunMs = performance.now();
  const result = await work();
  return { ...result, seconds: (performance.now() - begunMs) / 1000 };
}

const inWorker = (begin) => timed(async () => ({ ...(await begin().done), peak: workerPeakMiB() }));

function backUp(disk) {
  const id = newBackupId(Date.now(), randomBytes(4).toString('hex'));
  const names = { vm: 'vm', vmName: 'vm', cluster: 'bench', schedule: null };
  const header = { id, ...names, createdAt: Date.now(), consistency: 'crash' };
  const source = { header, definition: {}, disks: [disk] };
  return inWorker(() => repositories.write(repository, source, () => {}));
}

async function convert({ socketPath }) {
  const options = ['-c', '-Oqcow2', '-ocompression_type=zstd', '-twriteback'];
  const files = [`nbd+unix:///?socket=${socketPath}`, at('converted.qcow2')];
  const result = await timed(() => run('qemu-img', ['convert', ...options, ...files]));
  rmSync(at('converted.qcow2'));
  return result;
}

async function changeAndBackUp(sizeBytes, parent, ranges) {
  await run('qemu-img', ['bitmap', '--add', at('disk.qcow2'), 'dirty']);
  await write(sizeBytes, ranges);
  const changes = { bitmap: 'dirty', parent: parent.id };
  const backup = await serving('disk.qcow2', sizeBytes, ['-r', '-Bdirty'], (disk) =>
    backUp({ ...disk, changes }),
  );
  await run('qemu-img', ['bitmap', '--remove', at('disk.qcow2'), 'dirty']);
  if (!backup.incremental) throw new Error('the dirty bitmap was not used');
  return backup;
}

async function restore(sizeBytes, { id }) {
  await run('qemu-img', ['create', '-fqcow2', at('restored.qcow2'), String(sizeBytes)]);
  const result = await serving('restored.qcow2', sizeBytes, [], (disk) =>
    inWorker(() => repositories.restore(repository, id, [disk], () => {})),
  );
  await run('qemu-img', ['compare', at('disk.qcow2'), at('restored.qcow2')]);
  rmSync(at('restored.qcow2'));
  return result;
}

/** Returns the results by the title of their row. */
async function measure(sizeBytes) {
  const changeBytes = Math.round(sizeBytes / 100 / blockBytes) * blockBytes;
  await repositories.open(repository, { create: true });
  const [baseline, first] = await serving('disk.qcow2', sizeBytes, ['-r'], async (disk) => [
    await convert(disk),
    await backUp(disk),
  ]);
  let last = await changeAndBackUp(sizeBytes, first, contiguous(sizeBytes / 2, changeBytes));
  const rows = { 'qemu-img convert -c': baseline, 'first backup': first, '1% contiguous': last };
  for (let round = 1; round <= Number(values.rounds); round++) {
    last = await changeAndBackUp(sizeBytes, last, scattered(sizeBytes, changeBytes));
    if (round === 1) rows['1% scattered 4 KiB'] = last;
    else if (round === Number(values.rounds)) rows[`the same, round ${round}`] = last;
  }
  rows['restore of the last'] = await restore(sizeBytes, last);
  rmSync(repository.path, { recursive: true });
  return rows;
}

function report(mebibytes, runs) {
  console.log(`\n${mebibytes} MiB, medians of ${runs.length}\n`);
  console.log(
    '| | time | of qemu-img | of first | read, of disk | stored, of first | peak memory |',
  );
  console.log('|---|---|---|---|---|---|---|');
  for (const title of Object.keys(runs[0])) {
    const cell = (figure, digits, unit = '') => {
      const value = median(runs.map((rows) => figure(rows[title], rows['first backup'], rows)));
      return Number.isFinite(value) ? `${value.toFixed(digits)}${unit}` : '';
    };
    const cells = [
      cell(({ seconds }) => seconds, 2, ' s'),
      cell(({ seconds }, _, rows) => seconds / rows['qemu-img convert -c'].seconds, 3),
      cell(({ seconds }, first) => seconds / first.seconds, 3),
      cell(({ readBytes }) => (100 * readBytes) / (mebibytes * MiB), 1, '%'),
      cell(({ storedBytes }, first) => (100 * storedBytes) / first.storedBytes, 2, '%'),
      cell(({ peak }) => peak, 0, ' MiB'),
    ];
    console.log(`| ${title} | ${cells.join(' | ')} |`);
  }
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.once(signal, () => void cleanUp().finally(() => process.exit(130)));
}

async function cleanUp() {
  await endAll();
  rmSync(folder, { recursive: true, force: true });
}

try {
  writeFileSync(at('key'), randomBytes(32).toString('hex'));
  console.log(
    'Goals: the first backup takes at most 1.5 times as long as qemu-img. After a change',
  );
  console.log('of 1%, the next takes under a tenth of that, and stores under 2%.');
  for (const mebibytes of values.sizes.split(',').map(Number)) {
    await run('qemu-img', ['create', '-fqcow2', at('disk.qcow2'), `${mebibytes}M`]);
    await write(mebibytes * MiB, contiguous(0, mebibytes * MiB));
    const runs = [];
    while (runs.length < Number(values.repetitions)) runs.push(await measure(mebibytes * MiB));
    report(mebibytes, runs);
  }
} finally {
  await cleanUp();
}
