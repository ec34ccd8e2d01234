// Writes a backup into `incoming/ID`, and publishes it by renaming that directory when everything is durable. It uses a
// pack only after it has created its reference `refs/PACK/ID`. Prune deletes a pack only after it has removed the
// directory `refs/PACK`, and the file system lets only one of the two succeed.

import { randomBytes } from 'node:crypto';
import { closeSync, fsync, lstatSync, renameSync, unlinkSync, utimesSync } from 'node:fs';
import { promisify } from 'node:util';
import { newBackupId } from '../../../../model/backup/backup.ts';
import {
  append,
  attempt,
  createFile,
  errnoOf,
  exists,
  gone,
  makeDirectory,
  mark,
  syncDirectory,
  unless,
  writeDurably,
} from '../files.ts';
import type { Job } from '../job.ts';
import type { Directory } from './directory.ts';
import {
  closePack,
  deletePack,
  deleteWithdrawn,
  syncWithdrawals,
  withdraw,
} from './directory-prune.ts';
import { type Draft, givenUp, idTaken, type Output } from './store.ts';

export class DirectoryDraft implements Draft {
  readonly fullPackBytes = 64 * 2 ** 20;
  readonly #directory: Directory;
  readonly #id: string;
  /** Its name in `incoming` and in references. A copy takes a new one, since a prune may be removing an earlier try. */
  readonly #name: string;
  /** The directory that becomes the backup. */
  readonly #files: string;
  readonly #referenced: string[] = [];
  readonly #created: string[] = [];
  readonly #descriptors = new Set<number>();
  #mayBePublished = false;

  constructor(directory: Directory, id: string, kind: 'new' | 'copy') {
    this.#directory = directory;
    this.#id = id;
    this.#name = kind === 'new' ? id : newBackupId(Date.now(), randomBytes(4).toString('hex'));
    const incoming = directory.path('incoming', this.#name);
    this.#files = kind === 'new' ? incoming : `${incoming}/${id}`;
    directory.prepareForWriting();
    makeDirectory(incoming);
    if (kind === 'copy') makeDirectory(this.#files);
  }

  async reference(pack: string, sizeBytes: number): Promise<boolean> {
    const status = lstatSync(this.#directory.path('packs', pack), { throwIfNoEntry: false });
    const refs = lstatSync(this.#directory.path('refs', pack), { throwIfNoEntry: false });
    const isWhole = status?.isFile() === true && status.size === sizeBytes;
    return isWhole && refs?.isDirectory() === true && this.#reference(pack);
  }

  async createPack(): ReturnType<Draft['createPack']> {
    for (;;) {
      const id = randomBytes(12).toString('hex');
      makeDirectory(this.#directory.path('refs', id));
      // A prune may remove the directory while it is empty.
      if (!this.#reference(id)) continue;
      this.#created.push(id);
      return { id, output: this.#output(this.#directory.path('packs', id)) };
    }
  }

  createFile(name: string): Output {
    return this.#output(`${this.#files}/${name}`);
  }

  async touch(): Promise<void> {
    const path = this.#directory.path('incoming', this.#name);
    // Some shares do not allow it, and a backup there must finish within the hour or lose to a prune.
    unless(['EPERM', 'ENOTSUP'], () => utimesSync(path, new Date(), new Date()));
  }

  async publish(manifest: Buffer, job: Job): Promise<void> {
    const directory = this.#directory;
    const isCopy = this.#name !== this.#id;
    for (const pack of this.#referenced) {
      await job.step();
      if (isCopy) mark(directory.path('refs', pack, this.#id));
      syncDirectory(directory.path('refs', pack));
    }
    syncDirectory(directory.path('refs'));
    syncDirectory(directory.path('packs'));
    writeDurably(`${this.#files}/manifest`, manifest);
    syncDirectory(this.#files);
    await job.confirm();
    await job.step();
    const published = directory.path('backups', this.#id);
    if (exists(published)) throw idTaken(this.#id);
    this.#mayBePublished = true;
    // NFS reports a rename as failed if it had to repeat the request.
    if (!unless(gone, () => renameSync(this.#files, published)) && !exists(published)) {
      directory.assertPresent();
      throw givenUp(this.#id);
    }
    syncDirectory(directory.path('backups'));
    if (isCopy) attempt(() => this.#release([]));
  }

  async discard(cause: unknown): Promise<unknown> {
    const isGone = gone.includes(errnoOf(cause) ?? '') && !exists(this.#files);
    for (const descriptor of this.#descriptors) attempt(() => closeSync(descriptor));
    try {
      if (!this.#mayBePublished || this.#withdraw()) this.#release(this.#created);
    } catch {
      // The next prune removes what is left.
    }
    if (!isGone) return cause;
    this.#directory.assertPresent();
    return givenUp(this.#id);
  }

  /** Whether this call has made sure that the backup will never be published. */
  #withdraw(): boolean {
    const isWithdrawn = withdraw(this.#directory, 'incoming', this.#name);
    if (exists(this.#directory.path('backups', this.#id))) return false;
    syncWithdrawals(this.#directory);
    return isWithdrawn;
  }

  #release(unusedPacks: readonly string[]): void {
    const directory = this.#directory;
    for (const pack of this.#referenced) {
      attempt(() => unlinkSync(directory.path('refs', pack, this.#name)));
    }
    for (const pack of unusedPacks) {
      attempt(() => unlinkSync(directory.path('refs', pack, this.#id)));
      if (closePack(directory, pack)) deletePack(directory, pack);
    }
    attempt(() => withdraw(directory, 'incoming', this.#name));
    deleteWithdrawn(directory, this.#name);
  }

  #reference(pack: string): boolean {
    const isMade = unless(gone, () => mark(this.#directory.path('refs', pack, this.#name)));
    if (isMade) this.#referenced.push(pack);
    return isMade;
  }

  #output(path: string): Output {
    const descriptor = createFile(path);
    this.#descriptors.add(descriptor);
    return {
      append: async (data) => append(descriptor, data),
      finish: async () => {
        this.#descriptors.delete(descriptor);
        await promisify(fsync)(descriptor).finally(() => closeSync(descriptor));
      },
    };
  }
}
