// Serves the hard disks of a backup as read-only NBD exports.

import { chmod } from 'node:fs/promises';
import { join } from 'node:path';
import { overlaps, rangesOn } from '../../../model/backup/losses.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { efivarsName, tpmName } from '../../../model/vm/firmware.ts';
import { cdromNames } from '../../../model/vm/vm.ts';
import type { NbdServer } from '../../../storage/export/nbd/server.ts';
import { DiskReader } from '../disk-reader.ts';
import { Damage } from '../files.ts';
import type { StoredBackup } from '../manifest.ts';
import { serveReads } from '../read-export.ts';

const otherMedia: readonly string[] = [efivarsName, tpmName, ...cdromNames];

export class Exports {
  readonly disks: string[] = [];
  readonly #servers: NbdServer[] = [];
  #failure: Error | null = null;
  #hasAnswered = false;
  readonly #onOutage: (error: Error) => void;

  /** `onOutage`: the repository has failed as a whole, not just one of its files. */
  constructor(onOutage: (error: Error) => void) {
    this.#onOutage = onOutage;
  }

  get sockets(): string[] {
    return this.#servers.map(({ path }) => path);
  }

  /** `folder` must be private: the sockets are open to all, because the jail's uid is not known yet. */
  async serve(backup: StoredBackup, folder: string): Promise<void> {
    for (const [index, { name }] of backup.manifest.disks.entries()) {
      if (otherMedia.includes(name)) continue;
      const path = join(folder, `${index}.sock`);
      this.#servers.push(await this.#export(backup, index, path, name));
      this.disks.push(name);
      await chmod(path, 0o666);
    }
    if (this.disks.length > 0) return;
    throw new HoldfastError('files-unreadable', `Backup ${backup.id} has no hard disk`, {
      hint: '',
    });
  }

  /** Throws if a read has failed since the last call. A kernel may hide that: ext4 skips a bad block of a folder. */
  assertAllRead(): void {
    const failure = this.#failure;
    this.#failure = null;
    if (failure !== null) throw failure;
  }

  /** Whether reads wait, and none has ended since the last call. */
  isStalled(): boolean {
    const hasAnswered = this.#hasAnswered;
    this.#hasAnswered = false;
    return !hasAnswered && this.#servers.some(({ inFlight }) => inFlight > 0);
  }

  async close(): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.close()));
  }

  #export(
    backup: StoredBackup,
    index: number,
    socketPath: string,
    exportName: string,
  ): Promise<NbdServer> {
    const reader = new DiskReader(backup, index);
    const lacked = rangesOn(backup.manifest.lacks, exportName);
    const { sizeBytes } = reader;
    return serveReads({ socketPath, exportName, sizeBytes }, (offset, bytes, done) => {
      const answer = (error: Error | null): void => {
        this.#hasAnswered = true;
        this.#failure ??= error;
        if (error !== null && !(error instanceof Damage)) this.#onOutage(error);
        done(error === null);
      };
      // A file must not come out with zeros in the place of its data.
      const gap = lacked.find((range) => overlaps(range, offset, offset + bytes.length));
      if (gap !== undefined) {
        const what = `lacks the block at byte ${gap.offsetBytes} of ${exportName}`;
        return answer(new Damage(`backups/${backup.id}`, what));
      }
      reader.readInto(offset, bytes).then(() => answer(null), answer);
    });
  }
}
