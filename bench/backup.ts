// How long backups take beside `qemu-img convert -c` with zstd, how much they store, and whether the worker's memory grows
// with the disk. Both read the same qemu-nbd export. The disk is full of unique data that compresses to about half.
// With --s3, encrypted backups go to MinIO, beside restic, which reads and restores the image file itself.
//
//   make bench-backup ARGS="[--sizes 1024,4096] [--repetitions 3] [--rounds 10] [--encrypt] [--s3 [--alone]]"        (sizes in MiB)

import { createCipheriv, randomBytes, randomInt } from 'node:crypto';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { connectDisk } from '../src/backup/worker/nbd-disk.ts';
import { readArguments } from '../src/lab/infra/processes.ts';
import { run } from '../src/lab/program.ts';
import { newBackupId, type RepositoryAccess } from '../src/model/backup/backup.ts';
import type { VmSpec } from '../src/model/vm/vm.ts';
import {
  type NbdDisk,
  type RepositoryJob,
  type SourceDisk,
} from '../src/ports/backup-repositories.ts';
import { Minio } from '../test/suites/s3/minio.ts';
import { initRestic } from './backup/restic.ts';
import {
  childrenOf,
  cpuUs,
  end,
  makeFolder,
  memoryMiB,
  root,
  start,
  waitFor,
} from './harness/processes.ts';
import { heading, row } from './harness/report.ts';
import { median } from './harness/statistics.ts';

const { values } = parseArgs({
  options: {
    sizes: { type: 'string', default: '1024,4096' },
    repetitions: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '10' },
    encrypt: { type: 'boolean', default: false },
    s3: { type: 'boolean', default: false },
    alone: { type: 'boolean', default: false },
  },
});
const [MiB, blockBytes, idleMs] = [2 ** 20, 4096, 200];
const at = makeFolder();
const qemuImg = (...args: string[]) => run(['qemu-img', ...args]);
const minio = values.s3 ? await Minio.start(at()) : null;
let repository: RepositoryAccess = {
  path: at('repository'),
  ...(values.encrypt && { keyFile: at('key') }),
};
// The compiled module, because a worker from src/ would add the loader's time and memory to the figures.
// Releases before 0.5.0 have it in dist/platform/.
const engine = existsSync(`${root}/dist/backup`) ? 'backup' : 'platform/backup';
const { createBackupRepositories }: typeof import('../src/backup/repositories.ts') = await import(
  `${root}/dist/${engine}/repositories.js`
);
const repositories = createBackupRepositories({ idleMs });
const noise = createCipheriv('aes-256-ctr', randomBytes(32), randomBytes(16));

type Range = [offset: number, bytes: number];
type Row = {
  seconds: number;
  readBytes?: number;
  storedBytes?: number;
  peak?: number;
  cpu?: number;
};

function newData(bytes: number) {
  const data = noise.update(Buffer.alloc(bytes));
  for (let offset = 0; offset < bytes; offset += 512) data.fill('a row ', offset, offset + 256);
  return data;
}

async function serving<T>(
  image: string,
  sizeBytes: number,
  options: string[],
  work: (disk: NbdDisk) => Promise<T>,
) {
  const [socketPath, pidFile] = [at('nbd.sock'), at('nbd.pid')];
  for (const file of [socketPath, pidFile]) rmSync(file, { force: true });
  const args = ['-t', '-e0', '-fqcow2', '-k', socketPath, '--pid-file', pidFile, ...options];
  const server = start(['qemu-nbd', ...args, at(image)], at('nbd.log'));
  await waitFor('the disk is served', () => existsSync(pidFile), server);
  try {
    return await work({ name: 'disk0', sizeBytes, socketPath, exportName: '' });
  } finally {
    await end(server);
  }
}

/** Writes new data to each range. */
function write(sizeBytes: number, ranges: Iterable<Range>) {
  return serving('disk.qcow2', sizeBytes, [], async (disk) => {
    const client = await connectDisk(disk, new AbortController().signal);
    for (const [offset, bytes] of ranges) await client.write(offset, newData(bytes));
    await client.flush();
    client.close();
  });
}

function* contiguous(offset: number, bytes: number): Iterable<Range> {
  for (let done = 0; done < bytes; done += MiB) yield [offset + done, Math.min(MiB, bytes - done)];
}

function scattered(sizeBytes: number, bytes: number): Range[] {
  const blocks = new Set<number>();
  while (blocks.size < bytes / blockBytes) blocks.add(randomInt(sizeBytes / blockBytes));
  return [...blocks].map((block) => [block * blockBytes, blockBytes]);
}

function workerUse() {
  const pid = childrenOf(process).find((one) =>
    readArguments(one).join().includes('backup-worker'),
  );
  return { peak: memoryMiB({ pid }, 'VmHWM'), cpu: cpuUs({ pid }) / 1e6 };
}

async function timed<T>(work: () => Promise<T>) {
  await Promise.all([run(['sync']), sleep(2 * idleMs)]); // so that each call starts its own worker
  const begunMs = performance.now();
  const result = await work();
  return { ...result, seconds: (performance.now() - begunMs) / 1000 };
}

const inWorker = <T>(begin: () => RepositoryJob<T>) =>
  timed(async () => ({ ...(await begin().done), ...workerUse() }));

function backUp(disk: SourceDisk) {
  const id = newBackupId(Date.now(), randomBytes(4).toString('hex'));
  const names = { vm: 'vm', vmName: 'vm', cluster: 'bench', schedule: null };
  const header = { id, ...names, createdAt: Date.now(), consistency: 'crash' as const };
  const source = { header, definition: {} as VmSpec, disks: [disk] };
  return inWorker(() => repositories.write(repository, source, () => {}));
}

async function convert({ socketPath }: NbdDisk) {
  const options = ['-c', '-Oqcow2', '-ocompression_type=zstd', '-twriteback'];
  const files = [`nbd+unix:///?socket=${socketPath}`, at('converted.qcow2')];
  const { seconds } = await timed(() => qemuImg('convert', ...options, ...files));
  rmSync(at('converted.qcow2'));
  return { seconds };
}

async function changeAndBackUp(sizeBytes: number, parent: { id: string }, ranges: Iterable<Range>) {
  await qemuImg('bitmap', '--add', at('disk.qcow2'), 'dirty');
  await write(sizeBytes, ranges);
  const changes = { bitmap: 'dirty', parent: parent.id };
  const backup = await serving('disk.qcow2', sizeBytes, ['-r', '-Bdirty'], (disk) =>
    backUp({ ...disk, changes }),
  );
  await qemuImg('bitmap', '--remove', at('disk.qcow2'), 'dirty');
  if (!backup.incremental) throw new Error('the dirty bitmap was not used');
  return backup;
}

async function restore(sizeBytes: number, { id }: { id: string }) {
  await qemuImg('create', '-fqcow2', at('restored.qcow2'), String(sizeBytes));
  const result = await serving('restored.qcow2', sizeBytes, [], (disk) =>
    inWorker(() => repositories.restore(repository, id, [disk], () => {})),
  );
  await qemuImg('compare', at('disk.qcow2'), at('restored.qcow2'));
  rmSync(at('restored.qcow2'));
  return result;
}

/** Returns the results by the title of their row. */
async function measure(sizeBytes: number) {
  const changeBytes = Math.round(sizeBytes / 100 / blockBytes) * blockBytes;
  await repositories.open(repository, { create: true });
  const [baseline, first] = await serving(
    'disk.qcow2',
    sizeBytes,
    ['-r'],
    async (disk) => [await convert(disk), await backUp(disk)] as const,
  );
  let last = await changeAndBackUp(sizeBytes, first, contiguous(sizeBytes / 2, changeBytes));
  const rows: Record<string, Row> = {
    'qemu-img convert -c': baseline,
    'first backup': first,
    '1% contiguous': last,
  };
  for (let round = 1; round <= Number(values.rounds); round++) {
    last = await changeAndBackUp(sizeBytes, last, scattered(sizeBytes, changeBytes));
    if (round === 1) rows['1% scattered 4 KiB'] = last;
    else if (round === Number(values.rounds)) rows[`the same, round ${round}`] = last;
  }
  rows['restore of the last'] = await restore(sizeBytes, last);
  rmSync(repository.path, { recursive: true });
  return rows;
}

async function measureS3(server: Minio, sizeBytes: number) {
  const made = await server.newBucket();
  repository = { ...made.at, keyFile: at('key') };
  await repositories.open(repository, { create: true });
  const restic = values.alone ? null : await initRestic(made.at, at());
  const rows: Record<string, Row> = {};
  // Holdfast's restore flushes its disk, and restic's does not.
  const restored = at('out', at('disk.qcow2'));
  const flush = async () => existsSync(restored) && run(['sync', restored]);
  async function compare(title: string, own: Row, ...args: string[]) {
    rows[title] = own;
    if (restic !== null) rows[`restic: ${title}`] = await timed(() => restic(...args).then(flush));
  }
  const first = await serving('disk.qcow2', sizeBytes, ['-r'], backUp);
  await compare('first backup', first, 'backup', at('disk.qcow2'));
  const last = await changeAndBackUp(sizeBytes, first, scattered(sizeBytes, sizeBytes / 100));
  await compare('1% scattered 4 KiB', last, 'backup', at('disk.qcow2'));
  await compare('restore', await restore(sizeBytes, last), 'restore', 'latest', '-t', at('out'));
  rmSync(at('out'), { recursive: true, force: true });
  return rows;
}

function report(mebibytes: number, runs: Record<string, Row>[]) {
  console.log(`\n${mebibytes} MiB, medians of ${runs.length}`);
  heading(
    '',
    'time',
    values.s3 ? 'of restic' : 'of qemu-img',
    'of first',
    'read, of disk',
    'stored, of first',
    'peak memory',
    'CPU',
  );
  for (const title of Object.keys(runs[0] ?? {})) {
    /** With `base`, as a multiple of that row's figure in the same run. */
    const figure = (key: keyof Row, base?: string) =>
      median(
        runs.map((rows) => Number(rows[title]?.[key]) / (base ? Number(rows[base]?.[key]) : 1)),
      );
    const cell = (value: number, digits: number, unit = '') =>
      Number.isFinite(value) ? `${value.toFixed(digits)}${unit}` : '';
    row(
      title,
      cell(figure('seconds'), 2, ' s'),
      cell(figure('seconds', values.s3 ? `restic: ${title}` : 'qemu-img convert -c'), 3),
      cell(figure('seconds', 'first backup'), 3),
      cell((100 * figure('readBytes')) / (mebibytes * MiB), 1, '%'),
      cell(100 * figure('storedBytes', 'first backup'), 2, '%'),
      cell(figure('peak'), 0, ' MiB'),
      cell(figure('cpu'), 2, ' s'),
    );
  }
}

writeFileSync(at('key'), randomBytes(32).toString('hex'));
if (values.s3) {
  console.log(
    "Goals: a first backup and a restore take at most restic's time, and the next backup",
  );
  console.log('a fifth of it. The worker needs less than 200 MiB.');
} else {
  console.log(
    'Goals: the first backup takes at most 1.5 times as long as qemu-img. After a change',
  );
  console.log('of 1%, the next takes under a tenth of that, and stores under 2%.');
}
for (const mebibytes of values.sizes.split(',').map(Number)) {
  await qemuImg('create', '-fqcow2', at('disk.qcow2'), `${mebibytes}M`);
  await write(mebibytes * MiB, contiguous(0, mebibytes * MiB));
  const runs = [];
  while (runs.length < Number(values.repetitions)) {
    runs.push(await (minio ? measureS3(minio, mebibytes * MiB) : measure(mebibytes * MiB)));
  }
  report(mebibytes, runs);
}
await minio?.stop();
