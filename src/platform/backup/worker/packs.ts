// The packs of a backup that is being written: those that it fills, and those of other backups that it reuses. It uses a
// pack only after it has created its reference `refs/PACK/BACKUP`. Prune deletes a pack only after it has removed the
// directory `refs/PACK`, and the file system lets only one of the two succeed (docs/internals/protocols/backup-repository.md).

import { randomBytes } from 'node:crypto';
import { close, closeSync, fsync, lstatSync, unlinkSync } from 'node:fs';
import { promisify } from 'node:util';
import { HoldfastError } from '../../../model/errors.ts';
import { type Entry, type Place, placesOf } from './disk-map.ts';
import {
  append,
  attempt,
  createFile,
  exists,
  gone,
  makeDirectory,
  mark,
  syncDirectory,
  unless,
} from './files.ts';
import type { Job } from './job.ts';
import { type PackUse, packName } from './manifest.ts';
import type { Repository } from './repository.ts';

const fullPackBytes = 64 * 2 ** 20;
const writeBytes = 2 ** 20;

interface OpenPack {
  readonly use: { readonly id: string; sizeBytes: number; usedBytes: number };
  readonly descriptor: number;
}

export class Packs {
  storedBytes = 0;
  readonly #repository: Repository;
  readonly #backup: string;
  /** The sizes of the packs that the bases use. */
  readonly #offered = new Map<string, number>();
  readonly #referenced = new Map<string, PackUse>();
  readonly #refused: Set<string>;
  readonly #unwritten = Buffer.allocUnsafe(writeBytes);
  #unwrittenBytes = 0;
  #open: OpenPack | null = null;
  #syncing: Promise<void> = Promise.resolve();

  constructor(repository: Repository, backup: string) {
    this.#repository = repository;
    this.#backup = backup;
    this.#refused = new Set(repository.names('damaged', packName));
  }

  offer(packs: readonly PackUse[]): void {
    for (const { id, sizeBytes } of packs) this.#offered.set(id, sizeBytes);
  }

  /** Leaves out packs of which less than half is still used, so that prune can free them once older backups are gone.
   * Their chunks are stored again, up to `budgetBytes`. */
  retireSparse(packs: readonly PackUse[], budgetBytes: number): void {
    const share = ({ usedBytes, sizeBytes }: PackUse): number => usedBytes / sizeBytes;
    let leftBytes = budgetBytes;
    for (const pack of packs
      .filter((one) => share(one) < 0.5)
      .sort((a, b) => share(a) - share(b))) {
      if (pack.usedBytes > leftBytes) continue;
      leftBytes -= pack.usedBytes;
      this.#refused.add(pack.id);
    }
  }

  /** Whether the backup may use the entry. If so, its packs cannot be deleted from now on. */
  acquire({ blob, patch }: Entry): boolean {
    return this.#acquire(blob.pack) && (patch === null || this.#acquire(patch.place.pack));
  }

  #acquire(pack: string): boolean {
    if (this.#referenced.has(pack)) return true;
    const sizeBytes = this.#offered.get(pack);
    if (sizeBytes === undefined || this.#refused.has(pack)) return false;
    const repository = this.#repository;
    const status = lstatSync(repository.path('packs', pack), { throwIfNoEntry: false });
    const refs = lstatSync(repository.path('refs', pack), { throwIfNoEntry: false });
    const isWhole = status?.isFile() === true && status.size === sizeBytes;
    if (isWhole && refs?.isDirectory() === true && this.#reference(pack)) {
      this.#referenced.set(pack, { id: pack, sizeBytes, usedBytes: 0 });
      return true;
    }
    this.#refused.add(pack);
    return false;
  }

  count(entry: Entry): void {
    for (const { pack, length } of placesOf(entry)) {
      (this.#referenced.get(pack) as PackUse).usedBytes += length;
    }
  }

  /** A patch is sealed, so that damage to it can be told from damage to its base. */
  store(data: Buffer, as: 'chunk' | 'patch'): Place {
    const { use } = (this.#open ??= this.#create());
    const { codec } = this.#repository;
    const file = `packs/${use.id}`;
    const blob = as === 'chunk' ? codec.encode(file, data) : codec.seal(file, data);
    if (this.#unwrittenBytes + blob.length > writeBytes) this.#write(this.#open);
    this.#unwrittenBytes += blob.copy(this.#unwritten, this.#unwrittenBytes);
    const place = { pack: use.id, offset: use.sizeBytes, length: blob.length };
    use.sizeBytes += blob.length;
    this.storedBytes += blob.length;
    return place;
  }

  /** Closes the open pack if it is full. One pack is synchronised while the next is filled. */
  async rotate(atBytes = fullPackBytes): Promise<void> {
    const pack = this.#open;
    if (pack === null || pack.use.sizeBytes < atBytes) return;
    this.#write(pack);
    this.#open = null;
    const previous = this.#syncing;
    this.#syncing = syncAndClose(pack.descriptor, previous);
    this.#syncing.catch(() => undefined); // the next rotation or `finish` reports it
    await previous;
  }

  /** Makes the packs and references durable, and returns the list for the backup. */
  async finish(job: Job): Promise<PackUse[]> {
    const repository = this.#repository;
    await this.rotate(0);
    await this.#syncing;
    for (const { id } of this.#referenced.values()) {
      await job.step();
      syncDirectory(repository.path('refs', id));
      if (!exists(repository.path('damaged', id))) continue;
      const text = `packs/${id}, which this backup reuses, was found to be damaged`;
      throw new HoldfastError('backup-damaged', text, { todo: 'Run the backup again.' });
    }
    syncDirectory(repository.path('refs'));
    syncDirectory(repository.path('packs'));
    return [...this.#referenced.values()];
  }

  /** For a backup that will never be published. Returns the packs that it has created. */
  async release(): Promise<string[]> {
    const open = this.#open;
    this.#open = null;
    if (open !== null) attempt(() => closeSync(open.descriptor));
    await this.#syncing.catch(() => undefined);
    const packs = [...this.#referenced.keys()];
    for (const id of packs) {
      attempt(() => unlinkSync(this.#repository.path('refs', id, this.#backup)));
    }
    return packs.filter((id) => !this.#offered.has(id));
  }

  #reference(pack: string): boolean {
    return unless(gone, () => mark(this.#repository.path('refs', pack, this.#backup)));
  }

  #create(): OpenPack {
    for (;;) {
      const id = randomBytes(12).toString('hex');
      makeDirectory(this.#repository.path('refs', id));
      // A prune may remove the directory while it is empty.
      if (!this.#reference(id)) continue;
      const use = { id, sizeBytes: 0, usedBytes: 0 };
      this.#referenced.set(id, use);
      return { use, descriptor: createFile(this.#repository.path('packs', id)) };
    }
  }

  #write({ descriptor }: OpenPack): void {
    append(descriptor, this.#unwritten.subarray(0, this.#unwrittenBytes));
    this.#unwrittenBytes = 0;
  }
}

async function syncAndClose(descriptor: number, after: Promise<void>): Promise<void> {
  try {
    await after;
    await promisify(fsync)(descriptor);
  } finally {
    await promisify(close)(descriptor);
  }
}
