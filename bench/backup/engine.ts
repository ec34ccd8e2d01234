// The backup workers of one built checkout, and what each of their calls costs.

import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { build } from 'rolldown';
import { readArguments, readOrNull } from '../../src/lab/infra/processes.ts';
import { run } from '../../src/lab/program.ts';
import { newBackupId, type RepositoryAccess } from '../../src/model/backup/backup.ts';
import type { VmSpec } from '../../src/model/vm/vm.ts';
import type {
  BackupRepositories,
  BackupSource,
  RepositoryJob,
  SourceDisk,
} from '../../src/ports/backup-repositories.ts';
import { childrenOf, cpuUs, mainThreadCpuUs, memoryMiB } from '../harness/processes.ts';
import { type Image, newImage, qemuImg, type Range, serving, write } from './disks.ts';

const [idleMs, sampleMs] = [200, 100];

/** Times are in seconds, and memory is in MiB. */
export interface Cost {
  readonly seconds: number;
  readonly cpu?: number;
  readonly mainThreadCpu?: number;
  readonly busiestThreadCpu?: number;
  readonly peak?: number;
}

export async function timed<T>(work: () => Promise<T>) {
  await Promise.all([run(['sync']), sleep(2 * idleMs)]); // so that each call starts its own worker
  const begunMs = performance.now();
  const result = await work();
  return { ...result, seconds: (performance.now() - begunMs) / 1000 };
}

const workerPid = () =>
  childrenOf(process).find((one) => readArguments(one).join().includes('backup-worker'));

function busiestThreadCpu(pid = workerPid()): number {
  const threads = existsSync(`/proc/${pid}`) ? readdirSync(`/proc/${pid}/task`) : [];
  const times = threads.map((id) => readOrNull(`/proc/${pid}/task/${id}/schedstat`) ?? '0');
  return Math.max(0, ...times.map((text) => Number.parseInt(text, 10) / 1e9));
}

function inWorker<T>(begin: () => RepositoryJob<T>) {
  return timed(async () => {
    // The pool's threads end with the call, so they are sampled.
    let busiest = 0;
    const timer = setInterval(() => (busiest = Math.max(busiest, busiestThreadCpu())), sampleMs);
    const result = await begin().done.finally(() => clearInterval(timer));
    const pid = workerPid();
    return {
      ...result,
      cpu: cpuUs({ pid }) / 1e6,
      mainThreadCpu: mainThreadCpuUs({ pid }) / 1e6,
      busiestThreadCpu: Math.max(busiest, busiestThreadCpu(pid)),
      peak: memoryMiB({ pid }, 'VmHWM'),
    };
  });
}

export function newHeader(): BackupSource['header'] {
  const id = newBackupId(Date.now(), randomBytes(4).toString('hex'));
  const names = { vm: 'vm', vmName: 'vm', cluster: 'bench', schedule: null };
  return { id, ...names, createdAt: Date.now(), consistency: 'crash' };
}

export class Engine {
  readonly #repositories: BackupRepositories;

  /** Bundled beside the program, so that it starts the built workers. Those of src/ would add the time and memory of
   * stripping their types to the figures. */
  static async of(checkout: string, threads?: number): Promise<Engine> {
    const file = `${checkout}/dist/program/bench-repositories.mjs`;
    const input = `${checkout}/src/backup/repositories.ts`;
    await build({ input, platform: 'node', external: ['koffi'], output: { file } });
    const { createBackupRepositories }: typeof import('../../src/backup/repositories.ts') =
      await import(file);
    return new Engine(createBackupRepositories({ idleMs, threads }));
  }

  private constructor(repositories: BackupRepositories) {
    this.#repositories = repositories;
  }

  async create(repository: RepositoryAccess): Promise<void> {
    await this.#repositories.open(repository, { create: true });
  }

  backUp(repository: RepositoryAccess, disk: SourceDisk) {
    const source = { header: newHeader(), definition: {} as VmSpec, disks: [disk] };
    return inWorker(() => this.#repositories.write(repository, source, () => {}));
  }

  async changeAndBackUp(
    repository: RepositoryAccess,
    image: Image,
    parent: { id: string },
    ranges: Iterable<Range>,
  ) {
    await qemuImg('bitmap', '--add', image.file, 'dirty');
    await write(image, ranges);
    const changes = { bitmap: 'dirty', parent: parent.id };
    const backup = await serving(image, ['-r', '-Bdirty'], (disk) =>
      this.backUp(repository, { ...disk, changes }),
    );
    await qemuImg('bitmap', '--remove', image.file, 'dirty');
    if (!backup.incremental) throw new Error('the dirty bitmap was not used');
    return backup;
  }

  /** Fails unless the result equals `image`. */
  async restore(repository: RepositoryAccess, image: Image, { id }: { id: string }): Promise<Cost> {
    const restored = await newImage('restored', image.sizeBytes);
    const cost = await serving(restored, [], (disk) =>
      inWorker(() => this.#repositories.restore(repository, id, [disk], () => {})),
    );
    await qemuImg('compare', image.file, restored.file);
    rmSync(restored.file);
    return cost;
  }
}
