// Reads chunks from their packs, and checks each against its id.

import { chunkBytes } from '../../../model/backup/backup.ts';
import { maxOverheadBytes } from './codec.ts';
import type { Entry } from './disk-map.ts';
import { attempt, Damage, InputFile, makeDirectory, mark } from './files.ts';
import type { Repository } from './repository.ts';

const maxOpenPacks = 64;

export class ChunkReader {
  readonly #repository: Repository;
  readonly #packs = new Map<string, InputFile>();
  readonly #blob = Buffer.allocUnsafe(chunkBytes + maxOverheadBytes);

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** Fills `target`, which has the chunk's size, or throws `Damage`. */
  read({ id, pack, offset, length }: Entry, target: Buffer): void {
    const { codec } = this.#repository;
    const file = `packs/${pack}`;
    const blob = this.#blob.subarray(0, length);
    try {
      this.#open(file).read(blob, offset);
    } catch (error) {
      throw error instanceof Damage ? new Damage(file, `is lost: ${error.message}`, id) : error;
    }
    if (codec.decode(file, blob, target) && codec.chunkId(target) === id) return;
    throw new Damage(file, 'is corrupt', id);
  }

  close(): void {
    for (const pack of this.#packs.values()) pack.close();
    this.#packs.clear();
  }

  #open(file: string): InputFile {
    let pack = this.#packs.get(file);
    if (pack === undefined) {
      if (this.#packs.size >= maxOpenPacks) this.close();
      pack = new InputFile(this.#repository.root, file);
      this.#packs.set(file, pack);
    }
    return pack;
  }
}

/** Notes that the backup is damaged, and keeps later backups from using the pack, if the damage is in one. */
export function markDamage(repository: Repository, backup: string, { file, chunk }: Damage): void {
  attempt(() => mark(repository.path('backups', backup, 'damaged')));
  if (chunk === null) return;
  attempt(() => makeDirectory(repository.path('damaged')));
  attempt(() => mark(repository.path('damaged', file.slice('packs/'.length))));
}
