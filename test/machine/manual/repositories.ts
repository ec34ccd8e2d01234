// The repositories of the manual's examples. They keep backups without data, and report the sizes of a real VM.

import { expect } from 'vitest';
import { noRepository } from '../../../src/backup/worker/store/store.ts';
import type { Backup, RepositoryAccess } from '../../../src/model/backup/backup.ts';
import type { FileEntry } from '../../../src/model/backup/files.ts';
import { HoldfastError } from '../../../src/model/errors.ts';
import type { BackupRepositories } from '../../../src/ports/backup-repositories.ts';
import { type Cluster, type ClusterOptions, GiB, MiB } from '../../support/cluster.ts';
import {
  MemoryRepository,
  memoryPort,
} from '../../virtual/cluster/standby/history/memory-repositories.ts';
import { served } from '../cli/served-cluster.ts';
import { manualCluster } from './manual.ts';

const modifiedAt = Date.UTC(2025, 10, 14, 9, 30);
const files: Readonly<Record<string, FileEntry[]>> = {
  '/': [{ name: 'disk0p1', kind: 'filesystem', format: 'ext4', sizeBytes: 20 * GiB }],
  '/disk0p1/etc/nginx': [
    { name: 'mime.types', kind: 'file', sizeBytes: 5465, modifiedAt },
    { name: 'nginx.conf', kind: 'file', sizeBytes: 1446, modifiedAt },
    { name: 'sites-enabled', kind: 'folder', modifiedAt },
  ],
};

function endless() {
  const { promise: done, reject } = Promise.withResolvers<never>();
  done.catch(() => undefined);
  return { done, cancel: () => reject(new HoldfastError('stopped', 'It was cancelled')) };
}

class SizedRepository extends MemoryRepository {
  override add(...args: Parameters<MemoryRepository['add']>): Backup {
    const incremental = [...this.backups.values()].some(({ backup }) => backup.vm === args[0].vm);
    const [readBytes, storedBytes] = incremental ? [410 * MiB, 180 * MiB] : [6 * GiB, 2.5 * GiB];
    const saved = this.saved(super.add(...args).id);
    saved.backup = { ...saved.backup, incremental, readBytes, storedBytes };
    return saved.backup;
  }
}

export class Repositories {
  readonly byPath = new Map<string, MemoryRepository>(
    ['/mnt/backup', '/mnt/offsite', 's3://backups/site-a'].map((path, at) => [
      path,
      new SizedRepository(`repository-${at}`),
    ]),
  );
  /** The hosts that have not mounted any share. */
  readonly unmounted = new Set<string>();
  /** Fails each backup. */
  writeError: Error | null = null;
  /** Each backup goes on until it is cancelled. */
  hangs = false;

  /** A cluster that reaches these repositories. */
  async serve(options: Partial<ClusterOptions> = {}) {
    const cluster = manualCluster(options);
    this.#connect(cluster);
    const api = await served(cluster);
    const prepare = async (...lines: string[]): Promise<void> => {
      for (const line of lines) expect(await api.run(line), line).toMatchObject({ status: 0 });
    };
    return { ...api, prepare };
  }

  #connect(cluster: Cluster): void {
    // The checkers know only the removals that scenarios ask for.
    cluster.allowViolation('removed-by-user');
    for (const { name, virtual } of cluster.machines) virtual.repositories = this.#port(name);
  }

  #port(host: string): BackupRepositories {
    const port = memoryPort(this.byPath, { isCutOff: false, onBackup() {} });
    const assertMounted = ({ path }: RepositoryAccess): void => {
      if (this.unmounted.has(host)) throw noRepository(path);
    };
    return {
      ...port,
      async open(at: RepositoryAccess, options) {
        assertMounted(at);
        return { ...(await port.open(at, options)), encrypted: at.key !== undefined };
      },
      async probe(at: RepositoryAccess) {
        assertMounted(at);
        return { ...(await port.probe(at)), freeBytes: at.s3 ? null : 7400 * GiB };
      },
      write: (...args) => {
        if (this.writeError) return { done: Promise.reject(this.writeError), cancel() {} };
        return this.hangs ? endless() : port.write(...args);
      },
      verify: (_at, { length: backups }) => ({
        done: Promise.resolve({ backups, readBytes: 3 * GiB, damaged: [], problems: [] }),
        cancel() {},
      }),
      pin: async () => {},
      serve: endless,
      fill(_at, _pin, [{ name, sizeBytes }], onFlushed) {
        onFlushed({ gaps: { [name]: [[sizeBytes / 4, sizeBytes]] } });
        return endless();
      },
      writeScreenshot: async () => null,
      listFiles: async (_at, _backup, { path }) => ({
        folder: path,
        entries: files[path] ?? [],
        next: null,
      }),
    };
  }
}
