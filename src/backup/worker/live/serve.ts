// Serves the disks of a backup for the guest of a live restore. Only damage is answered with an error. If the repository
// fails, the call ends without an answer, and the reads are repeated when the daemon has begun another.

import { existsSync } from 'node:fs';
import { setPriority } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RepositoryAccess } from '../../../model/backup/backup.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { NbdDisk } from '../../../ports/backup-repositories.ts';
import type { NbdServer } from '../../../storage/export/nbd/server.ts';
import { DiskReader } from '../disk-reader.ts';
import { attempt, Damage, Unreadable } from '../files.ts';
import type { Job } from '../job.ts';
import { StoredBackup } from '../manifest.ts';
import { serveReads } from '../read-export.ts';
import { Repository } from '../repository.ts';
import { damageText } from './fill.ts';
import { ParallelReader } from './parallel-reader.ts';

const tickMs = 100;
const idleTicks = 10;
const retryMs = 1000;

export class GuestReads {
  readonly #at: RepositoryAccess;
  readonly #backup: StoredBackup;
  readonly #job: Job;
  #failure: { readonly error: unknown } | null = null;
  #damage: string | undefined;
  #inFlight = 0;
  #countedAtMs = 0;
  /** The time in which any read was in flight. */
  #waitedMs = 0;

  constructor(at: RepositoryAccess, backup: StoredBackup, job: Job) {
    this.#at = at;
    this.#backup = backup;
    this.#job = job;
  }

  async serve(disks: readonly NbdDisk[]): Promise<never> {
    attempt(() => setPriority(0)); // a guest waits for this worker
    const servers: NbdServer[] = [];
    try {
      for (const disk of disks) servers.push(await this.#export(disk));
      for (let tick = 0; ; tick += 1) {
        const waitedMs = this.#waitedMs;
        await sleep(tickMs);
        this.#job.signal.throwIfAborted();
        if (this.#failure !== null) throw this.#failure.error;
        // The VM's run directory is cleared when a guest ends.
        if (!servers.every(({ path }) => existsSync(path)))
          throw new HoldfastError('stopped', 'The sockets of the backup were removed');
        this.#count(0);
        this.#job.progress(0, 0, { waitedMs: this.#waitedMs, damage: this.#damage });
        if (this.#waitedMs > waitedMs || tick % idleTicks === 0) await this.#job.step();
      }
    } finally {
      await Promise.all(servers.map((server) => server.close()));
    }
  }

  #export(disk: NbdDisk): Promise<NbdServer> {
    const { id, manifest } = this.#backup;
    const index = manifest.disks.findIndex(({ name }) => name === disk.name);
    if (index < 0) throw new HoldfastError('backup-damaged', `${id} has no ${disk.name}`);
    const reader = new ParallelReader(this.#backup, index);
    return serveReads(
      disk,
      (offset, bytes, done) => {
        this.#count(1);
        reader
          .readInto(offset, bytes)
          .then(
            () => null,
            () => this.#readAfresh(index, offset, bytes),
          )
          .then(
            (damage) => {
              this.#count(-1);
              if (damage !== null) this.#damage ??= damageText(disk.name, offset, damage);
              done(damage === null);
            },
            (error: unknown) => (this.#failure ??= { error }),
          );
      },
      reader.zeroBytes.bind(reader),
    );
  }

  #count(change: 1 | 0 | -1): void {
    const nowMs = performance.now();
    if (this.#inFlight > 0) this.#waitedMs += nowMs - this.#countedAtMs;
    this.#countedAtMs = nowMs;
    this.#inFlight += change;
  }

  /** Files also seem to be lost while a share is unmounted. So damage counts only if it is found again between two openings
   * of the backup. An I/O error may pass, and is waited out. */
  async #readAfresh(disk: number, offset: number, bytes: Uint8Array): Promise<Damage | null> {
    for (const { id } = this.#backup; ; await sleep(retryMs)) {
      this.#job.signal.throwIfAborted();
      const repository = await Repository.open(this.#at, {
        ...this.#job,
        signal: new AbortController().signal,
      });
      try {
        const reader = new DiskReader(await StoredBackup.open(repository, id), disk);
        const error = await reader.readInto(offset, bytes).then(
          () => null,
          (cause: Error) => cause,
        );
        if (error === null) return null;
        if (!(error instanceof Damage)) throw error;
        await StoredBackup.open(repository, id);
        if (!(error instanceof Unreadable)) return error;
      } finally {
        repository.close();
      }
    }
  }
}
