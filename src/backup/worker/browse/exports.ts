// Serves the hard disks of a backup as read-only NBD exports.

import { chmod } from 'node:fs/promises';
import { join } from 'node:path';
import { HoldfastError } from '../../../model/errors.ts';
import { efivarsName, tpmName } from '../../../model/vm/firmware.ts';
import { cdromNames } from '../../../model/vm/vm.ts';
import { createStreams } from '../../../platform/net/streams.ts';
import type { Log } from '../../../ports/log.ts';
import {
  type NbdServer,
  type NbdServerOptions,
  serveNbd,
} from '../../../storage/export/nbd/server.ts';
import { DiskReader } from '../disk-reader.ts';
import { Damage } from '../files.ts';
import type { StoredBackup } from '../manifest.ts';

const otherMedia: readonly string[] = [efivarsName, tpmName, ...cdromNames];
const log: Log = { debug() {}, info() {}, warn() {}, error() {}, child: () => log };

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
    const streams = createStreams();
    for (const [index, { name }] of backup.manifest.disks.entries()) {
      if (otherMedia.includes(name)) continue;
      const path = join(folder, `${index}.sock`);
      const device = this.#deviceOf(new DiskReader(backup, index));
      this.#servers.push(
        await serveNbd({ streams, path, exportName: name, device, readOnly: true, log }),
      );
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

  #deviceOf(reader: DiskReader): NbdServerOptions['device'] {
    const refusal = new HoldfastError('disk-error', 'The backup refuses this request');
    return {
      sizeBytes: reader.sizeBytes,
      canUnmap: false,
      read: (offset, length, done) => {
        const bytes = Buffer.alloc(length);
        const answer = (error: Error | null): void => {
          this.#hasAnswered = true;
          this.#failure ??= error;
          if (error !== null && !(error instanceof Damage)) this.#onOutage(error);
          done(error && refusal, bytes);
        };
        reader.readInto(offset, bytes).then(() => answer(null), answer);
      },
      emptyBytes: (_offset, _length, done) => done(0),
      write: (_offset, _bytes, _fua, done) => done(refusal),
      zero: (_offset, _length, _options, done) => done(refusal),
      settled: (then) => then(),
      flush: (done) => done(null),
    };
  }
}
